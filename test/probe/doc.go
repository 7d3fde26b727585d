// Package probe has the client requests with which system tests check a cluster of real processes.
package probe
