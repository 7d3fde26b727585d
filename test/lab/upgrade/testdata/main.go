// The test program uses the Go client in a process of its own, which can end like a crashed mount, or run under emulation.
//
// Arguments: a node's address, a credential file, the name of a task, and the task's arguments.
package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
)

var tasks = map[string]func(ctx context.Context, c *client.Client, args []string){
	"write": write, "files": files, "snapshot": snapshot, "write-report": writeReport, "read": read,
}

func main() {
	ctx := context.Background()
	c := must(client.Dial(ctx, client.Config{Remotes: os.Args[1:2], Credential: os.Args[2]}))
	defer c.Close()
	tasks[os.Args[3]](ctx, c, os.Args[4:])
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}

// write stores an object with metadata. It also stores the standard input as the first part of an upload that it
// leaves open, and prints the part's text. Its arguments are a bucket and the metadata.
func write(ctx context.Context, c *client.Client, args []string) {
	s := c.Session(client.SessionOptions{})
	meta := client.PutOptions{Meta: client.Meta([]byte(args[1]))}
	must(s.Put(ctx, foci.Name{Bucket: args[0], Key: "go-metadata"}, strings.NewReader("content"), 7, meta))
	upload := must(s.Upload(foci.Name{Bucket: args[0], Key: "go-upload"}))
	part := must(upload.Part(ctx, 1, os.Stdin, -1))
	must(os.Stdout.Write(must(part.MarshalText())))
}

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

// writeReport replaces the file "report" with the standard input. Its argument is a file system.
func writeReport(ctx context.Context, c *client.Client, args []string) {
	f := must(focifs.Open(ctx, c, args[0], focifs.Options{}))
	must(0, errors.Join(f.WriteFile("report", must(io.ReadAll(os.Stdin)), 0o600), f.Close()))
}

// read prints a file. Its arguments are a file system, a snapshot, which may be empty, and the file.
func read(ctx context.Context, c *client.Client, args []string) {
	f := must(focifs.Open(ctx, c, args[0], focifs.Options{ReadOnly: true, Snapshot: args[1]}))
	must(os.Stdout.Write(must(f.ReadFile(args[2]))))
	must(0, f.Close())
}

// snapshot describes every file of a snapshot. Its arguments are a file system and the snapshot.
func snapshot(ctx context.Context, c *client.Client, args []string) {
	f := must(focifs.Open(ctx, c, args[0], focifs.Options{Snapshot: args[1]}))
	describe(f)
	must(0, f.Close())
}
