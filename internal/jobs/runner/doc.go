// Package runner runs the mirrors and notification rules of a cluster.
package runner
