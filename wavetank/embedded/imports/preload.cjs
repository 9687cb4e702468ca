// Tells wavetank which files of code this Node.js process loads.
//
// Node.js runs this file at its start, since wavetank adds it to NODE_OPTIONS. The wrapped functions return before
// the loaded code runs, so they appear in none of its stack traces and cost nothing afterwards.
'use strict';

const fs = require('node:fs');
const { isAbsolute, join } = require('node:path');
const { fileURLToPath } = require('node:url');
/** @type {any} */
const Module = require('node:module');

const LIST = join(__dirname, 'modules');

/** The parts of Node.js that read a module, or call a loader of the user's to do so. */
const LOADERS = ['node:internal/modules/esm/load', 'node:internal/modules/esm/hooks'];

/** By this open file, wavetank recognises a process that reports. An `exec` closes it. */
function openList() {
  try {
    fs.openSync(LIST, 'r+');
    return true;
  } catch {
    // The search has ended, or the process may not write the file.
    return false;
  }
}

const canReport = openList();

/** Whether the present call reads a module. A program may read its data by a URL too. */
function isLoadingModule() {
  const { prepareStackTrace, stackTraceLimit } = Error;
  // Unlike an assignment, this does not throw if `Error` is frozen.
  Reflect.set(Error, 'prepareStackTrace', (/** @type {Error} */ _, /** @type {unknown} */ calls) => calls);
  Reflect.set(Error, 'stackTraceLimit', Infinity);
  /** @type {unknown} */
  const calls = new Error().stack;
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
  return !Array.isArray(calls) || calls.some((call) => LOADERS.includes(call.getFileName()));
}

/** @param {string} place A path, a URL, or the name of a built-in module. */
function report(place) {
  const path = place.startsWith('file:') ? fileURLToPath(place) : place;
  // The list is gone once the search has ended.
  if (canReport && isAbsolute(path) && fs.existsSync(LIST)) fs.appendFileSync(LIST, `${path}\n`);
}

const resolveFilename = Module._resolveFilename;
Module._resolveFilename = function (/** @type {unknown[]} */ ...request) {
  const path = resolveFilename.apply(this, request);
  report(path);
  return path;
};

// That covers `require`. For `import`, Node.js has a hook since 22.15. Before, it reads each module by its URL.
if (Module.registerHooks) {
  Module.registerHooks({
    load(/** @type {string} */ url, /** @type {unknown} */ context, /** @type {Function} */ next) {
      report(url);
      return next(url, context);
    },
  });
} else {
  for (const [owner, name] of /** @type {[any, string][]} */ ([[fs.promises, 'readFile'], [fs, 'readFileSync']])) {
    const read = owner[name];
    owner[name] = (/** @type {unknown} */ file, /** @type {unknown} */ options) => {
      if (file instanceof URL && isLoadingModule()) report(file.href);
      return read(file, options);
    };
  }
}
