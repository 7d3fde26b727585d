// Package backendstats declares the statistics that a backend reports. It is separate from
// package store because clients decode these statistics and must not link the storage engine.
package backendstats
