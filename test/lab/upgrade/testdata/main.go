// The test program uses the Go client of the build in whose source tree it is compiled. It consists of this file and
// the files that the table programSources selects for that build.
//
// Arguments: a node's address, a credential file, the name of a task, and the task's arguments.
package main

import (
	"context"
	"log"
	"os"

	"github.com/foci-store/foci/client"
)

// tasks is filled by the other files.
var tasks = map[string]func(ctx context.Context, c *client.Client, args []string){}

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
