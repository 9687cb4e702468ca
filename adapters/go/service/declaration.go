//go:build wavetank && linux && amd64

package service

import (
	"maps"
	"reflect"
	"runtime/coverage"
	"slices"

	"wavetank/internal/factsink"
)

// declare returns the fields of the service for the simulator, which checks most of them.
func declare(s *Service) map[string]any {
	declaration := map[string]any{"Problem": s.problem()}
	if s == nil {
		return declaration
	}
	fields := reflect.ValueOf(*s)
	for i := range fields.NumField() {
		name, field := fields.Type().Field(i).Name, fields.Field(i)
		if operations, ok := field.Interface().(map[string]Operation); ok {
			field = reflect.ValueOf(slices.Sorted(maps.Keys(operations)))
		}
		if field.Kind() == reflect.Func {
			declaration["Has"+name] = !field.IsNil()
		} else if !field.IsZero() {
			declaration[name] = field.Interface()
		}
	}
	declaration["HasSetup"] = s.Setup != nil || s.SetupWithResult != nil
	declaration["ElectionTimeout"] = s.electionTimeout()
	declaration["CountedFunctions"] = coverage.WavetankFunctions()
	if factsink.MissingHooks != "" {
		declaration["MissingHooks"] = factsink.MissingHooks
	}
	return declaration
}

// problem says what is wrong with the user's file, if anything.
func (s *Service) problem() string {
	switch {
	case s == nil:
		return "no init function calls service.Register"
	case s.Args == nil:
		return "service.Register needs the function Args"
	case s.Setup != nil && s.SetupWithResult != nil:
		return "it has both Setup and SetupWithResult: remove one"
	case s.hasNilOperation():
		return "one of its operations is nil"
	case slices.Contains(s.SnapshotLogs, "") || slices.Contains(s.RestoreLogs, ""):
		return "its SnapshotLogs or RestoreLogs has an empty string, which would match every line"
	}
	return ""
}

func (s *Service) hasNilOperation() bool {
	for _, operations := range s.ownOperations() {
		for _, operation := range operations {
			if operation == nil {
				return true
			}
		}
	}
	return false
}
