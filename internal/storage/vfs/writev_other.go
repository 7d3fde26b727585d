//go:build !linux

package vfs

// writeSome writes the beginning of parts, and returns how many bytes that was.
func writeSome(f File, parts [][]byte) (int, error) { return f.Write(parts[0]) }
