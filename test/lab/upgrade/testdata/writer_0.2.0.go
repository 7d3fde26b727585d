// This program is compiled inside the source tree of 0.2.0 or a later release. It stores an
// object with metadata. It also stores its standard input as the first part of an upload that it
// leaves open, and prints the part's text.
//
// Arguments: a node's address, a credential file, a bucket and the metadata.
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func main() {
	ctx := context.Background()
	c := must(client.Dial(ctx, client.Config{Remotes: os.Args[1:2], Credential: os.Args[2]}))
	defer c.Close()
	s := c.Session(client.SessionOptions{})
	meta := client.PutOptions{Meta: client.Meta([]byte(os.Args[4]))}
	must(s.Put(ctx, foci.Name{Bucket: os.Args[3], Key: "go-metadata"}, strings.NewReader("content"), 7, meta))
	upload := must(s.Upload(foci.Name{Bucket: os.Args[3], Key: "go-upload"}))
	part := must(upload.Part(ctx, 1, os.Stdin, -1))
	must(os.Stdout.Write(must(part.MarshalText())))
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
