// This program is compiled inside the source tree of 0.1.0. It stores an object with
// metadata, which the command of that release cannot do.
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
	c, err := client.Dial(ctx, client.Config{Remotes: os.Args[1:2], Credential: os.Args[2]})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	name := foci.Name{Bucket: os.Args[3], Key: "go-metadata"}
	if _, err := c.Session(client.SessionOptions{}).Put(ctx, name, strings.NewReader("content"), 7, []byte(os.Args[4])); err != nil {
		log.Fatal(err)
	}
}
