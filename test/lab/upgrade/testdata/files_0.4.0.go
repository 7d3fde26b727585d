// This program is compiled inside the source tree of 0.4.0 or a later build. It describes every file of
// a file system. If a folder is given, it first fills that folder, and exits like a crashed mount:
// its last changes are only in its journal.
//
// Arguments: a node's address, a credential file, a file system, and optionally a folder.
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
)

func main() {
	ctx := context.Background()
	c := must(client.Dial(ctx, client.Config{Remotes: os.Args[1:2], Credential: os.Args[2]}))
	defer c.Close()
	f := must(focifs.Open(ctx, c, os.Args[3], focifs.Options{}))
	if len(os.Args) == 4 {
		describe(f)
		must(0, f.Close())
		return
	}
	dir := os.Args[4]
	must(0, errors.Join(
		f.Mkdir(dir, 0o750),
		f.WriteFile(dir+"/small", []byte("small"), 0o640),
		f.WriteFile(dir+"/large", bytes.Repeat([]byte("large"), 1<<20), 0o600),
		f.SetXattr(dir+"/small", "user.color", []byte("red")),
		f.Symlink("small", dir+"/symbolic"),
		f.Link(dir+"/small", dir+"/hard"),
		f.Close(),
	))
	f = must(focifs.Open(ctx, c, os.Args[3], focifs.Options{}))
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

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
