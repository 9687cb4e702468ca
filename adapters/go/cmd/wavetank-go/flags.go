package main

// The go command heeds only the last flag of a name, so wavetank's own have to be merged with the user's.

import (
	"regexp"
	"slices"
	"strings"
)

// flagName returns tags for -tags, --tags and -tags=a. It is empty if the argument is no flag.
func flagName(arg string) string {
	if !strings.HasPrefix(arg, "-") {
		return ""
	}
	name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	return name
}

// cutFlag returns the last value of a flag that takes one, and the arguments without this flag.
func cutFlag(args []string, name string) (value string, rest []string, found bool) {
	for i := 0; i < len(args); i++ {
		_, attached, isAttached := strings.Cut(args[i], "=")
		switch {
		case args[i] == "--" || flagName(args[i]) == "args":
			// What follows is for the test program.
			return value, append(rest, args[i:]...), found
		case flagName(args[i]) == name && isAttached:
			value, found = attached, true
		case flagName(args[i]) == name && i+1 < len(args):
			i++
			value, found = args[i], true
		default:
			rest = append(rest, args[i])
		}
	}
	return value, rest, found
}

// goflag matches one flag of GOFLAGS, which may be in quotes.
var goflag = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)

// goflags returns the flags in GOFLAGS.
func (b *builder) goflags() []string {
	flags := goflag.FindAllString(b.GOFLAGS, -1)
	for i, flag := range flags {
		if flag[0] == '\'' || flag[0] == '"' {
			flags[i] = strings.Trim(flag, flag[:1])
		}
	}
	return flags
}

// takeFlag returns the value that a flag has by the arguments or else by GOFLAGS, and the other arguments.
func (b *builder) takeFlag(args []string, name string) (value string, rest []string) {
	value, rest, found := cutFlag(args, name)
	if !found {
		value, _, _ = cutFlag(b.goflags(), name)
	}
	return value, rest
}

// isOn reports whether a flag without a value is set, by the arguments or by GOFLAGS.
func (b *builder) isOn(args []string, name string) bool {
	for _, arg := range slices.Backward(slices.Concat(b.goflags(), args)) {
		if flagName(arg) == name {
			return !strings.HasSuffix(arg, "=false") && !strings.HasSuffix(arg, "=0")
		}
	}
	return false
}

// withTag adds a build tag to the value of -tags, which has commas or spaces between its tags.
func withTag(tags, tag string) string {
	isSeparator := func(r rune) bool { return r == ',' || r == ' ' }
	return strings.Join(append(strings.FieldsFunc(tags, isSeparator), tag), ",")
}

// withLastFlag adds a flag that takes a value after all others of its name.
func withLastFlag(args []string, flag string) []string {
	position := 0
	for i, arg := range args {
		if flagName(arg) != flagName(flag) {
			continue
		}
		position = i + 1
		if !strings.Contains(arg, "=") {
			position = min(i+2, len(args))
		}
	}
	return slices.Concat(args[:position], []string{flag}, args[position:])
}
