package main

import (
	"context"
	"os"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func init() { tasks["write"] = write }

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
