package powercut

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/bucketcheck"
	"github.com/foci-store/foci/internal/operate/topology"
)

// recoverItems starts the cluster, and returns the items whose values the model does not allow.
func (c *cluster) recoverItems() (wrong []string) {
	c.t.Helper()
	c.startNodes()
	if c.hasFiles() {
		c.mountVolumes()
		return c.compare(c.start.Model)
	}
	listed := c.compareListings() // The listings come first, because compare completes uploads.
	return append(c.compare(c.start.Model), listed...)
}

// compareWithoutLastNode starts two nodes, and returns the wrong objects of the buckets with three replicas. With all nodes
// running, a read could find a write that was acknowledged although only one replica had flushed it.
func (c *cluster) compareWithoutLastNode() (wrong []string) {
	c.t.Helper()
	must(c.t, inParallel(slices.Values([]int{0, 1}), c.startNode))
	replicated := maps.Clone(c.start.Model)
	maps.DeleteFunc(replicated, func(item string, _ []string) bool {
		bucket, _, _ := strings.Cut(item, "/")
		flags, isBucket := bucketFlags[bucket]
		return !isBucket || strings.Contains(flags, "--groups") || strings.Contains(item, "?uploadId=")
	})
	return c.compare(replicated)
}

func (c *cluster) hasFiles() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(c.start.Model)), isFile)
}

// check fails the test unless the cluster recovers by itself, has every acknowledged change, and accepts new changes.
// If isLate is true, the last node starts only after the other nodes have been checked.
func (c *cluster) check(rng *rand.Rand, isLate bool) {
	c.t.Helper()
	if isLate && !c.hasFiles() {
		c.requireNone(c.compareWithoutLastNode())
	}
	c.requireNone(c.recoverItems())
	if c.hasFiles() {
		c.work(c.fileWriters(rng, after, "a/"+after), 2)
	} else {
		c.work(c.objectWriters(rng, after, 0), 2)
	}
	c.awaitLayout()
	// Read the bucket "single" again, because a move that finished after the first read may have lost an object's only replica.
	written := maps.Clone(c.start.Model)
	maps.DeleteFunc(written, func(item string, _ []string) bool { return !strings.HasPrefix(item, "single/") })
	for _, e := range c.end().events {
		if e.kind == acknowledged {
			written.apply(e)
		}
	}
	c.requireNone(c.compare(written))
	if c.hasFiles() {
		must(c.t, inParallel(maps.Keys(volumeFlags), func(name string) error {
			_, err := c.output("fs check --recover-silent " + name)
			return err
		}))
	} else if c.start.Model.hasSettled() {
		must(c.t, c.checkSettled())
	}
	c.run("scrub --wait")
	must(c.t, c.checkBackends())
}

func (c *cluster) requireNone(wrong []string) {
	c.t.Helper()
	if len(wrong) > 0 {
		c.t.Fatalf("%d items are wrong:\n%s", len(wrong), strings.Join(wrong, "\n"))
	}
}

// compare reads every item of a model, with one goroutine for each bucket or file system. An object sorts before its upload,
// so the object is read before the upload is completed.
func (c *cluster) compare(m model) (wrong []string) {
	c.t.Helper()
	byBucket := map[string][]string{}
	for _, item := range slices.Sorted(maps.Keys(m)) {
		bucket, _, _ := strings.Cut(item, "/")
		byBucket[bucket] = append(byBucket[bucket], item)
	}
	var mu sync.Mutex
	must(c.t, inParallel(maps.Values(byBucket), func(items []string) error {
		for _, item := range items {
			value, err := c.read(c.t.Context(), item)
			if err != nil {
				return err
			}
			if !slices.Contains(m[item], value) {
				mu.Lock()
				wrong = append(wrong, fmt.Sprintf("%s: got %q, want one of %q", item, value, m[item]))
				mu.Unlock()
			}
		}
		return nil
	}))
	return wrong
}

func (c *cluster) read(ctx context.Context, item string) (string, error) {
	switch {
	case item == backendItem:
		return c.readLayoutItem(ctx, item)
	case isFile(item):
		return c.readFile(item)
	case strings.Contains(item, "?uploadId="):
		return c.readUpload(ctx, item)
	default:
		return c.readObject(ctx, item)
	}
}

func (c *cluster) readLayoutItem(ctx context.Context, item string) (string, error) {
	l, err := topology.Layout(ctx, c.client)
	switch {
	case err != nil:
		return "", err
	case slices.ContainsFunc(l.Backends, func(b topology.LayoutBackend) bool { return b.Dir == c.addedBackend() }):
		return present, nil
	default:
		return absent, nil
	}
}

// compareListings returns the objects that are listed but must not exist, or that must exist but are not listed.
func (c *cluster) compareListings() (wrong []string) {
	c.t.Helper()
	for _, bucket := range bucketNames() {
		listed, err := c.listObjects(c.t.Context(), bucket)
		must(c.t, err)
		for item := range listed {
			if !slices.ContainsFunc(c.start.Model[item], func(value string) bool { return value != absent }) {
				wrong = append(wrong, item+" is listed, but must be absent")
			}
		}
		for item, values := range c.start.Model {
			isObject := strings.HasPrefix(item, bucket+"/") && !strings.Contains(item, "?")
			if isObject && !listed[item] && !slices.Contains(values, absent) {
				wrong = append(wrong, item+" is not listed")
			}
		}
	}
	return wrong
}

// checkSettled returns an error unless every group has its copy or shard of each settled object. A read needs only a
// quorum, so it would not notice an incomplete rebuild.
func (c *cluster) checkSettled() error {
	return inParallel(maps.Keys(bucketFlags), func(bucket string) error {
		options := bucketcheck.Options{Bucket: bucket, Prefix: settled, Timeout: patience}
		sum, err := bucketcheck.Run(c.t.Context(), c.client, options, func(r bucketcheck.Result) error {
			if r.State != bucketcheck.Healthy || r.Lacking > 0 {
				return fmt.Errorf("a version in the bucket %s lacks copies or shards: %+v", bucket, r)
			}
			return nil
		})
		if err == nil && (len(sum.Unavailable) > 0 || sum.Partial || len(sum.Versions) == 0) {
			err = fmt.Errorf("the check of the bucket %s is incomplete: %+v", bucket, sum)
		}
		return err
	})
}

// checkBackends returns an error if a backend reports damage, or has its index in the wrong place.
func (c *cluster) checkBackends() error {
	nodes, err := peer.Nodes(c.t.Context(), c.client)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Node == nil {
			return fmt.Errorf("node %s: %s", n.Name, n.Error)
		}
		for _, b := range n.Node.Backends {
			isDamaged := b.Disk+b.NotReady+b.ReadOnly+b.Failing+b.IndexWrong != "" || b.Damaged > 0
			if isDamaged || c.HasIndex != strings.HasPrefix(b.IndexDir, c.path(indexDisk)) {
				return fmt.Errorf("node %s reports %+v", n.Name, b)
			}
		}
	}
	return nil
}
