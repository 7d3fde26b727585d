package main

import (
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

func init() { tasks["write"] = write }

// write stores an object with metadata, which the command of 0.1.0 cannot do. Its arguments are a bucket and the metadata.
func write(ctx context.Context, c *client.Client, args []string) {
	name := foci.Name{Bucket: args[0], Key: "go-metadata"}
	must(c.Session(client.SessionOptions{}).Put(ctx, name, strings.NewReader("content"), 7, []byte(args[1])))
}
