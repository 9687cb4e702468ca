package main

// A service's assertions with the Antithesis SDK are turned on, unless the user turns them off.

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
)

const (
	// sdkOutput is the package that writes the results of assertions.
	sdkOutput = "github.com/antithesishq/antithesis-sdk-go/internal"
	// SDK versions that end in -default-no-op use the first tag, and other versions use the second.
	sdkOn  = "enable_antithesis_sdk"
	sdkOff = "no_antithesis_sdk"
)

func findPackage(packages []listedPackage, path string) (listedPackage, bool) {
	position := slices.IndexFunc(packages, func(p listedPackage) bool { return p.ImportPath == path })
	if position < 0 {
		return listedPackage{}, false
	}
	return packages[position], true
}

// chooseAssertions adds one of the SDK's tags to the build of a service that imports it.
func chooseAssertions(build *exec.Cmd) error {
	tags := &build.Args[slices.Index(build.Args, "-tags")+1]
	usersTags := *tags
	if slices.Contains(strings.Split(usersTags, ","), sdkOff) {
		return nil
	}
	*tags = withTag(usersTags, sdkOn)
	packages := listPackages(build, "0")
	_, isService := findPackage(packages, servicePackage)
	output, hasSDK := findPackage(packages, sdkOutput)
	switch {
	case !isService || !hasSDK:
		*tags = usersTags
	// In old versions, this file is left out because it uses cgo.
	case !slices.Contains(output.GoFiles, "emit.go"):
		return errors.New("the service's assertions cannot be checked, because its version of the Antithesis SDK " +
			"needs cgo. Require github.com/antithesishq/antithesis-sdk-go v0.5.0 or later, " +
			"or build without assertions: -tags " + sdkOff)
	}
	return nil
}
