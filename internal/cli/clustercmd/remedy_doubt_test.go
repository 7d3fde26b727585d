package clustercmd_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/storage/promises"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const doubtAdvice = "wait for running moves, and run foci repair run"

// TestObjectInDoubtAsAdvised puts an object in doubt while a node is down, and follows the advice of foci doctor. The
// object does not fit into one record, so its confirmation needs all nodes.
func TestObjectInDoubtAsAdvised(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		own := client.Hosted(c.Nodes[0].Peer())
		s := own.Session(client.SessionOptions{Ack: foci.All})
		name, half := foci.Name{Bucket: "docs", Key: "log"}, make([]byte, foci.MaxPayload/2+1)
		base, err := s.Put(t.Context(), name, bytes.NewReader(half), int64(len(half)), client.PutOptions{})
		c.check(err)
		_, err = s.Append(t.Context(), name, bytes.NewReader(half), int64(len(half)))
		c.check(err)
		own.Close()
		c.check(c.Stop(2))
		c.restartAfter(0, func(dir string) error {
			p, err := promises.Load(vfs.OS(), dir, func() int64 { return time.Now().UnixNano() })
			if err != nil {
				return err
			}
			return p.Distrust(foci.ObjectID(name), base.Version, true)
		})

		test := remedyTest{advice: []string{doubtAdvice}}
		found := awaitFindings(t, "the object in doubt", func(found []doctor.Finding) bool {
			c.try("repair run", "") // A round of repair attempts the confirmation.
			return slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Kind == doctor.InDoubt })
		}, "-R", c.Addrs[0])

		c.check(c.Start(2))
		awaitFindings(t, "the node to return", func(found []doctor.Finding) bool {
			return !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Kind != doctor.InDoubt })
		}, "-R", c.Addrs[0])
		c.foci(test.commands(found)[0])
		awaitFindings(t, "the finding to go away", noFindings, "-R", c.Addrs[0])
	})
}
