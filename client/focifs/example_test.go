package focifs_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// exampleClient returns a client of a new cluster, and a function that stops both.
func exampleClient() (*client.Client, func()) {
	dir, err := os.MkdirTemp("", "foci-examples-")
	if err != nil {
		log.Fatal(err)
	}
	cluster, err := testcluster.New(testcluster.Config{Dir: dir, Tables: testcluster.Nodes(1)})
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.Dial(context.Background(), client.Config{Remotes: cluster.Addrs})
	if err != nil {
		log.Fatal(err)
	}
	return c, func() { _ = errors.Join(c.Close(), cluster.Close(), os.RemoveAll(dir)) }
}

// publish replaces a file atomically and durably.
func publish(fsys *focifs.FS, name string, content []byte) error {
	if err := fsys.WriteFile(name+".new", content, 0o644); err != nil {
		return err
	}
	if err := fsys.Rename(name+".new", name); err != nil {
		return err
	}
	return fsys.Sync()
}

func Example() {
	ctx := context.Background()
	c, stop := exampleClient()
	defer stop()

	if err := focifs.Create(ctx, c, "home", focifs.CreateOptions{}); err != nil && !errors.Is(err, focifs.ErrExists) {
		log.Fatal(err)
	}
	fsys, err := focifs.Open(ctx, c, "home", focifs.Options{})
	if err != nil {
		log.Fatal(err)
	}
	if err := fsys.MkdirAll("site/docs", 0o755); err != nil {
		log.Fatal(err)
	}
	if err := publish(fsys, "site/docs/index.html", []byte("<h1>Hello</h1>")); err != nil {
		log.Fatal(err)
	}

	// Everything that accepts an fs.FS can read the file system.
	fmt.Println(fs.Glob(fsys, "site/*/*.html"))
	_, err = fs.Stat(fsys, "site/missing")
	fmt.Println(errors.Is(err, fs.ErrNotExist))

	if err := fsys.Close(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// [site/docs/index.html] <nil>
	// true
}
