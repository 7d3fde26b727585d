package vfs

import (
	"bytes"
	"path/filepath"
	"testing"
)

// TestWriteAll writes more parts than one system call takes.
func TestWriteAll(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	f, err := Create(OS(), name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var parts [][]byte
	for i := range 2500 {
		parts = append(parts, bytes.Repeat([]byte{byte(i)}, 1+i%7))
	}
	want := bytes.Join(parts, nil)
	if err := WriteAll(f, parts); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadFile(OS(), name, 1<<20); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the file has %d bytes that are not the %d of the parts: %v", len(got), len(want), err)
	}
	readOnly, err := OS().Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer readOnly.Close()
	if WriteAll(readOnly, [][]byte{want, want}) == nil {
		t.Error("a write that has failed returns no error")
	}
}
