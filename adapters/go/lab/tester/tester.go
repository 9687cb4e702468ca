// Package tester has what a solution may use of the course's package tester1.
package tester

import "time"

// Annotate does nothing. The course's tester draws annotations in its own reports.
func Annotate(...any) {}

// The other annotations do nothing either.
var (
	AnnotateInfo            = Annotate
	AnnotateInfoInterval    = Annotate
	AnnotateInterval        = Annotate
	AnnotateIntervalColor   = Annotate
	AnnotatePointColor      = Annotate
	AnnotateContinuous      = Annotate
	AnnotateContinuousColor = Annotate
	AnnotateContinuousEnd   = Annotate

	PostAnnotatorInfoInterval = Annotate
)

// GetAnnotateTimestamp returns the time for an annotation.
func GetAnnotateTimestamp() int64 { return time.Now().UnixNano() }

// GetAnnotatorTimestamp is the name of GetAnnotateTimestamp since 2026.
func GetAnnotatorTimestamp() int64 { return GetAnnotateTimestamp() }
