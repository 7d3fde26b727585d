//go:build !linux

package vfs

// writeSome writes a prefix of parts and returns the number of bytes written.
func writeSome(f File, parts [][]byte) (int, error) { return f.Write(parts[0]) }
