// Package objectlock tests object lock on real nodes, through the Go client and with forged requests.
package objectlock
