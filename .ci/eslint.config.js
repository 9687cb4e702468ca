// ESLint's recommended rules, for programs that Node.js runs and for the HTML trace.
'use strict';

const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  js.configs.recommended,
  { ignores: ['html-trace.js'], languageOptions: { sourceType: 'commonjs', globals: globals.node } },
  { files: ['html-trace.js'], languageOptions: { sourceType: 'script', globals: globals.browser } },
];
