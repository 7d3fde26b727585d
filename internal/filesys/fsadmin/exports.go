package fsadmin

import (
	"context"
	"strings"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// Export is the definition of an export, with its name.
type Export struct {
	Name string `json:"name"`
	client.Export
}

// exportsOf returns the exports of a file system according to the client's layout, sorted by name.
func exportsOf(c *client.Client, bucket string) (all []Export) {
	l := peer.Of(c).Layout()
	for _, name := range l.ExportsOf(bucket) {
		b := l.Buckets[name]
		all = append(all, Export{name, client.Export(*b.DefinedExport())})
	}
	return all
}

// CheckDirectory fails unless a file system has the directory with the given absolute path. It takes no lease.
func CheckDirectory(ctx context.Context, c *client.Client, bucket, dir string) error {
	v, err := volume.Open(ctx, c, bucket, volume.Options{ReadOnly: true, Subdir: strings.TrimPrefix(dir, "/")})
	if err != nil {
		return err
	}
	return v.Close(ctx)
}
