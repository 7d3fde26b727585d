package focifs_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testcontent"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// spaceMeter measures the logs of a cluster that holds only one test's file systems.
type spaceMeter struct {
	t     *testing.T
	nodes *testcluster.Cluster
	conn  *client.Client
}

func (m spaceMeter) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// logBytes returns the size of the logs once the file system's blocks have their final form.
func (m spaceMeter) logBytes(name string) int64 {
	testwait.Until(m.t, time.Minute, "no block waits for erasure coding", func() error {
		r, err := bucketlayout.RedundancyOf(m.t.Context(), m.conn.Session(client.SessionOptions{}), name)
		if err == nil && (r.Scanning || r.WaitingBytes > 0) {
			return fmt.Errorf("the redundancy is %+v", r)
		}
		return err
	})
	n, err := m.nodes.LogBytes()
	m.check(err)
	return n
}

// fileGrowth creates a file system, and returns the number of bytes that one file adds to the logs.
func (m spaceMeter) fileGrowth(name string, o focifs.CreateOptions, setting client.Compression, content []byte) int64 {
	ctx := m.t.Context()
	m.check(focifs.Create(ctx, m.conn, name, o))
	if setting != client.CompressionOff {
		m.check(m.conn.SetBucket(ctx, name, client.BucketSettings{Compression: setting}))
	}
	before := m.logBytes(name)
	writer, err := focifs.Open(ctx, m.conn, name, focifs.Options{})
	m.check(err)
	m.check(errors.Join(writer.WriteFile("log", content, 0o644), writer.Close()))
	growth := m.logBytes(name) - before

	reader, err := focifs.Open(ctx, m.conn, name, focifs.Options{})
	m.check(err)
	got, err := reader.ReadFile("log")
	m.check(errors.Join(err, reader.Close()))
	if !bytes.Equal(got, content) {
		m.t.Errorf("%s: the file has %d bytes %.20q, want %d bytes %.20q", name, len(got), got, len(content), content)
	}
	return growth
}

func TestCompressionHalvesDiskSpace(t *testing.T) {
	t.Parallel()
	testmain.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		m := spaceMeter{t: t}
		var err error
		m.nodes = testcluster.Start(t, testcluster.Config{})
		m.conn, err = client.Dial(t.Context(), client.Config{Remotes: m.nodes.Addrs, Network: m.nodes.Network, Logger: testcluster.Logger()})
		m.check(err)
		t.Cleanup(func() { m.check(m.conn.Close()) })
		// The coded case comes last, because a compaction of its replaced copies would shrink the logs during a later case.
		for _, tc := range []struct {
			name    string
			options focifs.CreateOptions
			size    int
		}{
			{"small", focifs.CreateOptions{}, 64 << 10},
			{"replicated", focifs.CreateOptions{}, 1 << 20},
			{"coded", focifs.CreateOptions{Erasure: "2+1", AcceptLowerRedundancy: true}, 4 << 20},
		} {
			content := testcontent.Text(tc.size, 1)
			compressed := m.fileGrowth(tc.name+"-on", tc.options, client.CompressionOn, content)
			plain := m.fileGrowth(tc.name+"-off", tc.options, client.CompressionOff, content)
			if compressed <= 0 || 2*compressed >= plain {
				t.Errorf("%s: %d bytes take %d bytes on disk, want under half of the plain file system's %d", tc.name, tc.size, compressed, plain)
			}
		}
	})
}
