package soak

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/client"
)

// This file compares the answers of foci status and foci node can-stop with what requests really do. It never repeats a
// failed request.

const (
	gatewayUser   = "soak"
	gatewaySecret = "the-secret-key-of-the-soak-test"
)

// gatewayKeys is the number of objects that each gateway writes to a bucket.
var gatewayKeys = size(1, 3)

// answers counts how often a command has said yes and no.
type answers map[bool]int

// ask runs a command whose exit status is a part of its answer, and decodes the output.
func (s *soak) ask(line string, answer any) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	args := append(strings.Fields(line), "--json", "--remote", s.remoteOf(s.elder), "--credential", s.path(adminCredential))
	cmd, stderr := s.command(ctx, args...), new(bytes.Buffer)
	cmd.Stderr = stderr
	out, exit := cmd.Output()
	if err := json.Unmarshal(out, answer); err != nil {
		s.t.Fatalf("foci %s: %v, %v\n%s%s", line, exit, err, out, stderr)
	}
}

// compareAnswers checks both commands during a fault that the cluster has detected.
func (s *soak) compareAnswers() {
	if s.compareStatus() == "ok" && len(s.runningNodes()) < len(s.nodes) {
		s.t.Fatal("the health is ok, although a node is down")
	}
	if n := s.stopDeck.deal(s.rng, s.mortalNodes()); !n.isDown {
		_ = s.compareCanStop(n) // Either answer can be right.
	}
}

// compareStatus reads and lists everything if foci status says that all data is available. It returns the health.
func (s *soak) compareStatus() string {
	var status struct{ Health, Reason string }
	s.ask("status", &status)
	s.logf("  foci status says %s: %s", status.Health, status.Reason)
	isAvailable := strings.Contains(status.Reason, "all data is available")
	s.statusAnswers[isAvailable]++
	if !isAvailable {
		return status.Health
	}
	var reading errgroup.Group
	for _, l := range s.load.ledgers {
		reading.Go(func() error { return l.compare(s.t.Context(), s.client) })
	}
	reading.Go(s.useGateways)
	if err := reading.Wait(); err != nil {
		s.t.Fatalf("foci status says %q, but a request has failed: %v", status.Reason, err)
	}
	return status.Health
}

// askCanStop returns the reasons why foci node can-stop refuses the stop of a node.
func (s *soak) askCanStop(n *node) error {
	var verdict struct {
		CanStop bool `json:"can_stop"`
		Reasons []string
	}
	s.ask("node can-stop "+n.name, &verdict)
	if !verdict.CanStop {
		return fmt.Errorf("the node %s cannot be stopped: %q", n.name, verdict.Reasons)
	}
	return nil
}

// compareCanStop stops and starts a node if foci node can-stop allows that, and otherwise returns the reasons. The other
// gateways get requests while the node stops, and while it is down.
func (s *soak) compareCanStop(n *node) error {
	err := s.askCanStop(n)
	s.stopAnswers[err == nil]++
	if err != nil {
		return err
	}
	s.logf("  stopping the node %s, as foci node can-stop allows", n.name)
	s.markDown(n)
	var during errgroup.Group
	during.Go(s.useGateways)
	must(s.t, n.server.Stop(patience))
	if err := errors.Join(during.Wait(), s.useGateways()); err != nil {
		s.t.Fatalf("foci node can-stop has allowed the stop of %s, but a request has failed: %v", n.name, err)
	}
	s.start(n)
	return nil
}

// stopAsSoonAsAllowed stops a node while the cluster is still recovering from a fault, as a rolling restart would.
func (s *soak) stopAsSoonAsAllowed() {
	n := s.stopDeck.deal(s.rng, s.mortalNodes())
	s.await("a node can be stopped", func(*view) error { return s.compareCanStop(n) })
}

// compareOutage kills all nodes outside the elder's pair, which is more than any bucket tolerates. It then requires that
// the run has seen both answers of both commands.
func (s *soak) compareOutage() {
	var partner *node
	for _, n := range s.mortalNodes() {
		if n.disks[0].group == s.elder.disks[0].group {
			partner = n
		} else {
			s.kill(n)
		}
	}
	if health := s.compareStatus(); health != "critical" {
		s.t.Errorf("the health is %s without a quorum", health)
	}
	_ = s.compareCanStop(partner) // If the command wrongly allows the stop, the requests to the elder fail.
	session := s.observer.Session(client.SessionOptions{Timeout: time.Second})
	if _, err := session.ListPage(s.t.Context(), replicatedBucket, client.ListOptions{}); err == nil {
		s.t.Error("a listing succeeds, although the health is critical")
	}
	for command, said := range map[string]answers{"status": s.statusAnswers, "node can-stop": s.stopAnswers} {
		s.logf("summary: foci %s has said yes %d times and no %d times", command, said[true], said[false])
		if said[true] == 0 || said[false] == 0 {
			s.t.Errorf("foci %s has always given the same answer", command)
		}
	}
}

func (c *cluster) runningNodes() []*node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.isDown })
}

// useGateways writes, reads and lists objects through the gateway of every running node.
func (s *soak) useGateways() error {
	var all errgroup.Group
	for _, n := range s.runningNodes() {
		for _, bucket := range []string{replicatedBucket, codedBucket} {
			all.Go(func() error {
				if err := n.useGateway(s.t.Context(), bucket); err != nil {
					return fmt.Errorf("the gateway of %s, bucket %s: %w", n.name, bucket, err)
				}
				return nil
			})
		}
	}
	return all.Wait()
}

// dialGateway returns an S3 client that makes one attempt for each request.
func (c *cluster) dialGateway(addr string) *minio.Core {
	transport, err := minio.DefaultTransport(false)
	must(c.t, err)
	transport.DisableKeepAlives = true // An idle connection would outlive a restart of the node.
	gateway, err := minio.NewCore(addr, &minio.Options{
		Creds: credentials.NewStaticV4(gatewayUser, gatewaySecret, ""), Region: "us-east-1", MaxRetries: 1, Transport: transport,
	})
	must(c.t, err)
	return gateway
}

// useGateway ends with a listing, which needs a quorum in every token range.
func (n *node) useGateway(ctx context.Context, bucket string) error {
	prefix, content := "gateway/"+n.name+"/", make([]byte, 20<<10)
	for i := range gatewayKeys {
		key := fmt.Sprint(prefix, i)
		_, _ = rand.Read(content) // Read never fails.
		if _, err := n.gateway.Client.PutObject(ctx, bucket, key, bytes.NewReader(content), int64(len(content)), minio.PutObjectOptions{}); err != nil {
			return err
		}
		body, _, _, err := n.gateway.GetObject(ctx, bucket, key, minio.GetObjectOptions{})
		if err != nil {
			return err
		}
		got, err := io.ReadAll(body)
		if err := errors.Join(err, body.Close()); err != nil {
			return err
		}
		if !bytes.Equal(got, content) {
			return fmt.Errorf("the object %s has the wrong content", key)
		}
	}
	page, err := n.gateway.ListObjectsV2(bucket, prefix, "", "", "", 0)
	if err == nil && len(page.Contents) != gatewayKeys {
		return fmt.Errorf("the listing has %d keys, want %d", len(page.Contents), gatewayKeys)
	}
	return err
}
