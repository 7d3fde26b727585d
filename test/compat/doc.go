// Package compat checks that programs written for a release keep working with this tree.
// It covers the releases in internal/base/release from 0.3.0 on.
//
// TestGoAPI compares every public Go package with each release by running apidiff. It downloads
// apidiff, so it runs only with FOCI_APIDIFF=1.
//
// TestSurface checks everything else that scripts and configuration depend on. The surface
// of a source tree is a sorted list with one line for each command, flag, flag default, exit code,
// JSON field, configuration key, environment variable, metric, metric label and HTTP route:
//
//	command foci bucket create
//	flag foci put --timeout VALUE
//	json foci stat .size number
//
// Commands, flags, exit codes, metrics and routes are reported by the running program, which is
// built with the files of testdata/probe added. JSON fields, configuration keys and
// environment variables are found in the type-checked source, so that rare outputs and
// omitted fields are covered too.
//
// The Go API and the surface of each release are recorded once, from its commit, in testdata/api
// and testdata/surface. The tests therefore build no release. Internal code can also be reorganized
// freely, because the extraction only has to understand the present tree.
package compat
