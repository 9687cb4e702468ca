// This file applies the mutation operators. Each mutant becomes a call of the package mutant.

package schemata

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
)

// alias is the name under which rewritten files import the package mutant.
const alias = "mutant_"

// An operator has a name for reports, and a function of the package mutant that implements it.
type operator struct{ name, callee string }

var (
	negate           = operator{"negate", "Negate"}
	forceTrue        = operator{"force-true", "True"}
	forceFalse       = operator{"force-false", "False"}
	deleteCall       = operator{"delete-call", "Runs"}
	deleteAssignment = operator{"delete-assignment", "Runs"}
	dropReturn       = operator{"drop-return", "Runs"}

	// Forcing an operand to the other value would be the same as forcing the whole expression.
	forceOperand = map[token.Token]operator{
		token.LAND: {"operand-true", "True"},
		token.LOR:  {"operand-false", "False"},
	}
	moveBoundary = map[token.Token]operator{
		token.LSS: {"boundary", "Less"},
		token.LEQ: {"boundary", "AtMost"},
		token.GTR: {"boundary", "Greater"},
		token.GEQ: {"boundary", "AtLeast"},
	}
	dropOne = map[token.Token]operator{
		token.ADD: {"drop-one", "Plus"},
		token.SUB: {"drop-one", "Minus"},
	}
	swapMinMax = map[string]operator{
		"min": {"swap-min-max", "Min"},
		"max": {"swap-min-max", "Max"},
	}
)

// A rewriter numbers the mutants of all files of a module.
type rewriter struct {
	skips       Skips
	runtimePath string
	mutants     []Mutant

	// The other fields are about the current file.
	editor
	function string
	// ignored has the nodes that are not mutated.
	ignored map[ast.Node]bool
	// forced has the boolean expressions that a parent has already mutated as a whole.
	forced map[ast.Node]bool
	// final has the returns that end a function.
	final map[ast.Node]bool
}

func (r *rewriter) rewrite(name string, source []byte) ([]byte, error) {
	set := token.NewFileSet()
	tree, err := parser.ParseFile(set, name, source, parser.ParseComments)
	if err != nil || ast.IsGenerated(tree) {
		return source, err
	}
	r.editor = editor{file: set.File(tree.Pos()), source: source}
	r.ignored = map[ast.Node]bool{}
	r.forced = map[ast.Node]bool{}
	r.final = map[ast.Node]bool{}
	for _, declaration := range tree.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok || function.Body == nil || matches(r.skips.Functions, function.Name.Name) {
			continue
		}
		r.function = function.Name.Name
		r.markFinal(function.Body)
		ast.Inspect(function.Body, r.visit)
	}
	// An unused import would not compile.
	if len(r.edits) == 0 {
		return source, nil
	}
	afterPackage := tree.Name.End()
	r.replace(afterPackage, afterPackage, fmt.Sprintf("; import %s %q", alias, r.runtimePath))
	return r.edited(), nil
}

// visit mutates a node, and reports whether its children may be mutated.
func (r *rewriter) visit(node ast.Node) bool {
	if r.ignored[node] {
		return false
	}
	switch n := node.(type) {
	case *ast.GenDecl:
		// Constants and types cannot contain a call.
		return n.Tok == token.VAR
	case *ast.ArrayType:
		return false
	case *ast.FuncLit:
		r.markFinal(n.Body)
	case *ast.BlockStmt:
		r.statements(n.List)
	case *ast.CaseClause:
		r.statements(n.Body)
	case *ast.CommClause:
		r.statements(n.Body)
	case *ast.IfStmt:
		if r.onlyAsserts(n.Body.List) || r.isInert(n) {
			r.ignored[n.Cond] = true
		} else {
			r.condition(n.Cond)
		}
	case *ast.ForStmt:
		if n.Cond != nil {
			r.condition(n.Cond)
		}
	case *ast.SwitchStmt:
		r.cases(n)
	case *ast.CallExpr:
		if r.logsOrAsserts(n) {
			return false
		}
		r.call(n)
	case *ast.BinaryExpr:
		r.binary(n)
	}
	return true
}

func (r *rewriter) cases(statement *ast.SwitchStmt) {
	for _, clause := range statement.Body.List {
		clause := clause.(*ast.CaseClause)
		for _, value := range clause.List {
			if statement.Tag != nil || r.onlyAsserts(clause.Body) {
				r.ignored[value] = true
			} else {
				r.condition(value)
			}
		}
	}
}

func (r *rewriter) condition(e ast.Expr) {
	for _, op := range []operator{negate, forceTrue, forceFalse} {
		r.passThrough(e, op)
	}
	r.forced[ast.Unparen(e)] = true
}

func (r *rewriter) call(e *ast.CallExpr) {
	op, ok := swapMinMax[r.text(e.Fun)]
	if ok && len(e.Args) == 2 && !isConstant(e) {
		id := r.add(e, op)
		r.replace(e.Pos(), e.Lparen+1, fmt.Sprintf("%s.%s(%d, ", alias, op.callee, id))
	}
}

func (r *rewriter) binary(e *ast.BinaryExpr) {
	if isConstant(e) {
		return
	}
	// Comparisons bind more tightly than && and ||, and less tightly than arithmetic.
	isBoolean := e.Op.Precedence() <= token.EQL.Precedence()
	if isBoolean && !r.forced[e] {
		r.condition(e)
	}
	if op, ok := forceOperand[e.Op]; ok {
		r.operands(e, op)
	}
	if op, ok := moveBoundary[e.Op]; ok {
		r.passOperands(e, op)
	}
	if op, ok := dropOne[e.Op]; ok && r.text(e.Y) == "1" {
		r.passOperands(e, op)
	}
}

func (r *rewriter) operands(e *ast.BinaryExpr, op operator) {
	for _, operand := range []ast.Expr{e.X, e.Y} {
		r.forced[ast.Unparen(operand)] = true
		// In a && b && c, the operands are a, b and c, and not a && b.
		inner, isBinary := ast.Unparen(operand).(*ast.BinaryExpr)
		if !isBinary || inner.Op != e.Op {
			r.passThrough(operand, op)
		}
	}
}

func (r *rewriter) statements(list []ast.Stmt) {
	for _, statement := range list {
		switch s := statement.(type) {
		case *ast.ExprStmt:
			if _, isCall := s.X.(*ast.CallExpr); isCall && !r.isInert(s) {
				r.guard(s, deleteCall)
			}
		case *ast.IncDecStmt:
			r.guard(s, deleteAssignment)
		case *ast.ReturnStmt:
			if !r.final[s] {
				r.guard(s, dropReturn)
			}
		case *ast.AssignStmt:
			r.assignment(s)
		}
	}
}

func (r *rewriter) assignment(s *ast.AssignStmt) {
	isSingle := len(s.Lhs) == 1
	switch {
	case s.Tok == token.DEFINE:
		// Without the declaration, the function would not compile.
	case isSingle && r.text(s.Lhs[0]) == "_":
		r.guard(s, deleteCall)
	case isSingle && s.Tok == token.ASSIGN && isVariable(s.Lhs[0]):
		// Unlike a guard, this form can tell whether the assignment would have changed the variable.
		id := r.add(s, deleteAssignment)
		r.wrap(s.Rhs[0], fmt.Sprintf("%s.Old(%s).Or(%d, ", alias, r.text(s.Lhs[0]), id), ")")
	default:
		r.guard(s, deleteAssignment)
	}
}

// passThrough turns x into Callee(id, x).
func (r *rewriter) passThrough(e ast.Expr, op operator) {
	r.wrap(e, fmt.Sprintf("%s.%s(%d, ", alias, op.callee, r.add(e, op)), ")")
}

// passOperands turns a < b into Callee(id, a, b).
func (r *rewriter) passOperands(e *ast.BinaryExpr, op operator) {
	r.passThrough(e, op)
	r.replace(e.OpPos, e.OpPos+token.Pos(len(e.Op.String())), ",")
}

// guard turns a statement into `if Callee(id) { statement }`.
func (r *rewriter) guard(s ast.Stmt, op operator) {
	r.wrap(s, fmt.Sprintf("if %s.%s(%d) { ", alias, op.callee, r.add(s, op)), " }")
}

// add registers a mutant, and returns its number.
func (r *rewriter) add(node ast.Node, op operator) int {
	id := len(r.mutants) + 1
	r.mutants = append(r.mutants, Mutant{
		ID:       id,
		File:     r.file.Name(),
		Line:     r.file.Line(node.Pos()),
		Function: r.function,
		Operator: op.name,
		Code:     r.text(node),
	})
	return id
}
