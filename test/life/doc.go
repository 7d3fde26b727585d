// Package life checks ARCHITECTURE.md against the code that individual operations execute.
package life
