// Package deploy builds and tests the deployment files in the deploy folder. A test skips,
// with a reason, if a program that it needs is missing. .ci/steps.sh installs those programs.
// The tests that run foci need FOCI_SYSTEM, unless they are selected with -run. The tests with real
// kubelets, in the files kubelets*_test.go, also need FOCI_KUBELETS.
package deploy
