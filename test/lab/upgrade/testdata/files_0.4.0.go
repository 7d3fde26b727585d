package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"strconv"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
)

func init() { tasks["files"] = files }

// files describes every file of a file system. If a folder is given, it first fills that folder, and ends like a
// crashed mount: its last changes are only in its journal. Its arguments are a file system, optionally a folder, and
// then optionally the size of the large file.
func files(ctx context.Context, c *client.Client, args []string) {
	f := must(focifs.Open(ctx, c, args[0], focifs.Options{}))
	if len(args) == 1 {
		describe(f)
		must(0, f.Close())
		return
	}
	dir, size := args[1], 5<<20
	if len(args) > 2 {
		size = must(strconv.Atoi(args[2]))
	}
	must(0, errors.Join(
		f.Mkdir(dir, 0o750),
		f.WriteFile(dir+"/small", []byte("small"), 0o640),
		f.WriteFile(dir+"/large", bytes.Repeat([]byte("large"), size/len("large")), 0o600),
		f.SetXattr(dir+"/small", "user.color", []byte("red")),
		f.Symlink("small", dir+"/symbolic"),
		f.Link(dir+"/small", dir+"/hard"),
		f.Close(),
	))
	f = must(focifs.Open(ctx, c, args[0], focifs.Options{}))
	must(0, errors.Join(f.Rename(dir+"/large", dir+"/renamed"), f.WriteFile(dir+"/journaled", []byte("synced"), 0o600), f.Sync()))
	describe(f)
}

func describe(f *focifs.FS) {
	must(0, fs.WalkDir(f, ".", func(name string, e fs.DirEntry, err error) error {
		info := must(must(e, err).Info())
		fmt.Print(name, " ", info.Mode(), " ", info.ModTime().UnixNano())
		if !e.IsDir() {
			fmt.Printf(" %x", sha256.Sum256(must(f.ReadFile(name))))
		}
		for _, attr := range must(f.ListXattr(name)) {
			fmt.Printf(" %s=%s", attr, must(f.GetXattr(name, attr)))
		}
		fmt.Println()
		return nil
	}))
}
