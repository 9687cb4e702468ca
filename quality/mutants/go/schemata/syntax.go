// This file recognises the code whose mutants would not compile, or would only change logs and assertions.

package schemata

import (
	"go/ast"
	"regexp"
	"slices"
)

// markFinal finds the statements that end a function. A return among them is not early.
func (r *rewriter) markFinal(statement ast.Stmt) {
	last := func(list []ast.Stmt) {
		if len(list) != 0 {
			r.markFinal(list[len(list)-1])
		}
	}
	each := func(clauses *ast.BlockStmt) {
		for _, clause := range clauses.List {
			r.markFinal(clause)
		}
	}
	switch s := statement.(type) {
	case *ast.ReturnStmt:
		r.final[s] = true
	case *ast.BlockStmt:
		last(s.List)
	case *ast.CaseClause:
		last(s.Body)
	case *ast.CommClause:
		last(s.Body)
	case *ast.LabeledStmt:
		r.markFinal(s.Stmt)
	case *ast.IfStmt:
		r.markFinal(s.Body)
		r.markFinal(s.Else)
	case *ast.SwitchStmt:
		each(s.Body)
	case *ast.TypeSwitchStmt:
		each(s.Body)
	case *ast.SelectStmt:
		each(s.Body)
	}
}

// isInert reports whether a statement does nothing but log or assert.
func (r *rewriter) isInert(statement ast.Stmt) bool {
	switch s := statement.(type) {
	case *ast.ExprStmt:
		return r.logsOrAsserts(s.X)
	case *ast.BlockStmt:
		return !slices.ContainsFunc(s.List, func(inner ast.Stmt) bool {
			// The statement before a condition may have an effect.
			nested, isIf := inner.(*ast.IfStmt)
			hasInit := isIf && nested.Init != nil
			return hasInit || !r.isInert(inner)
		})
	case *ast.IfStmt:
		return r.isInert(s.Body) && (s.Else == nil || r.isInert(s.Else))
	}
	return false
}

// onlyAsserts reports whether these statements at most log, and then end the process.
func (r *rewriter) onlyAsserts(list []ast.Stmt) bool {
	if len(list) == 0 || !r.isInert(&ast.BlockStmt{List: list}) {
		return false
	}
	last, ok := list[len(list)-1].(*ast.ExprStmt)
	return ok && r.calls(last.X, r.skips.Asserts)
}

func (r *rewriter) logsOrAsserts(e ast.Expr) bool {
	return r.calls(e, r.skips.Calls) || r.calls(e, r.skips.Asserts)
}

func (r *rewriter) calls(e ast.Expr, names *regexp.Regexp) bool {
	call, ok := e.(*ast.CallExpr)
	return ok && matches(names, r.text(call.Fun))
}

func matches(pattern *regexp.Regexp, name string) bool {
	return pattern != nil && pattern.MatchString(name)
}

// isVariable reports whether an expression can be read without side effects.
func isVariable(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return true
	case *ast.SelectorExpr:
		return isVariable(e.X)
	case *ast.StarExpr:
		return isVariable(e.X)
	}
	return false
}

// isConstant only knows literals and the constants of the same file.
func isConstant(e ast.Expr) bool {
	switch e := ast.Unparen(e).(type) {
	case *ast.BasicLit:
		return true
	case *ast.Ident:
		return e.Obj != nil && e.Obj.Kind == ast.Con
	case *ast.BinaryExpr:
		return isConstant(e.X) && isConstant(e.Y)
	case *ast.CallExpr:
		name, ok := e.Fun.(*ast.Ident)
		isMinOrMax := ok && (name.Name == "min" || name.Name == "max")
		varies := func(argument ast.Expr) bool { return !isConstant(argument) }
		return isMinOrMax && !slices.ContainsFunc(e.Args, varies)
	}
	return false
}
