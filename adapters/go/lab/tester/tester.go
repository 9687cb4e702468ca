// Package tester provides the parts of the course's tester1 package that a solution may use.
package tester

import (
	"math/rand/v2"
	"time"
)

// Annotate does nothing. The course's tester draws annotations in its own reports.
func Annotate(...any) {}

// The other annotation functions are also no-ops.
var (
	AnnotateInfo            = Annotate
	AnnotateInfoInterval    = Annotate
	AnnotateInterval        = Annotate
	AnnotateIntervalColor   = Annotate
	AnnotatePoint           = Annotate
	AnnotatePointColor      = Annotate
	AnnotateContinuous      = Annotate
	AnnotateContinuousColor = Annotate
	AnnotateContinuousEnd   = Annotate

	AnnotateCheckerBegin             = Annotate
	AnnotateCheckerEnd               = Annotate
	AnnotateCheckerSuccess           = Annotate
	AnnotateCheckerNeutral           = Annotate
	AnnotateCheckerFailure           = Annotate
	AnnotateCheckerFailureBeforeExit = Annotate

	AnnotateTest          = Annotate
	AnnotateConnection    = Annotate
	AnnotateTwoPartitions = Annotate
	AnnotateClearFailure  = Annotate
	AnnotateShutdown      = Annotate
	AnnotateShutdownAll   = Annotate
	AnnotateRestart       = Annotate
	AnnotateRestartAll    = Annotate

	PostAnnotatorInfoInterval = Annotate
)

// The colours and tags of annotations.
const (
	COLOR_INFO    string = "#FAFAFA"
	COLOR_NEUTRAL string = "#FFECB3"
	COLOR_SUCCESS string = "#C8E6C9"
	COLOR_FAILURE string = "#FFCDD2"
	COLOR_FAULT   string = "#B3E5FC"
	COLOR_USER    string = "#FFF176"

	TAG_CHECKER   string = "$ Checker"
	TAG_PARTITION string = "$ Failure"
	TAG_INFO      string = "$ Test Info"
)

// GetAnnotateTimestamp returns the time for an annotation.
func GetAnnotateTimestamp() int64 { return time.Now().UnixNano() }

// GetAnnotatorTimestamp is the name that the course has used for GetAnnotateTimestamp since 2026.
func GetAnnotatorTimestamp() int64 { return GetAnnotateTimestamp() }

// A Tgid identifies a group of servers. Some solutions keep one for their logs.
type Tgid int

// GRP0 is the group ID in tests that have only one group.
const GRP0 = 0

// Randstring returns a random string of the given length.
func Randstring(length int) string {
	letters := make([]byte, length)
	for i := range letters {
		letters[i] = 'a' + rand.N[byte]('z'-'a'+1)
	}
	return string(letters)
}
