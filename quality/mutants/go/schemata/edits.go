// This file edits source text in place, so that comments and line numbers stay as they are.

package schemata

import (
	"cmp"
	"go/ast"
	"go/token"
	"slices"
)

// A phase orders the edits at one position.
type phase int

const (
	closing phase = iota
	opening
	replacing
)

type edit struct {
	from, to token.Pos
	phase    phase
	// order makes outer expressions open first, and close last.
	order int
	text  string
}

// An editor collects the edits of one file.
type editor struct {
	file   *token.File
	source []byte
	edits  []edit
}

// wrap puts text around a node. It must be called for outer nodes first.
func (e *editor) wrap(node ast.Node, before, after string) {
	order := len(e.edits)
	e.edits = append(e.edits,
		edit{from: node.Pos(), to: node.Pos(), phase: opening, order: order, text: before},
		edit{from: node.End(), to: node.End(), phase: closing, order: -order, text: after},
	)
}

func (e *editor) replace(from, to token.Pos, text string) {
	e.edits = append(e.edits, edit{from: from, to: to, phase: replacing, text: text})
}

// text returns the original source of a node.
func (e *editor) text(node ast.Node) string {
	return string(e.source[e.file.Offset(node.Pos()):e.file.Offset(node.End())])
}

// edited returns the source with all edits.
func (e *editor) edited() []byte {
	slices.SortFunc(e.edits, func(a, b edit) int {
		return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.phase, b.phase), cmp.Compare(a.order, b.order))
	})
	var result []byte
	copied := 0
	for _, edit := range e.edits {
		result = append(result, e.source[copied:e.file.Offset(edit.from)]...)
		result = append(result, edit.text...)
		copied = e.file.Offset(edit.to)
	}
	return append(result, e.source[copied:]...)
}
