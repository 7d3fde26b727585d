package server

import (
	"bytes"
	"context"
	"crypto/hpke"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server/s3ca"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// gatewayTick is the interval at which a node looks for a new layout or new cluster keys, and retries after an error.
	gatewayTick = time.Second
	// gatewayRecheck is the interval at which a node looks for new public addresses and for retired cluster keys.
	gatewayRecheck = time.Minute
	// gatewayWait limits how long a start or a stop waits for the keepers. A node must be able to start before its
	// peers do.
	gatewayWait = 3 * time.Second
)

// gatewayTLS decides whether a gateway without a certificate file serves HTTPS, and maintains [layout.Gateways]. Every
// node runs a gatewayTLS, so that a rotation of the cluster key does not depend on a running gateway.
type gatewayTLS struct {
	node      *node.Node
	keys      *auth.Keys // keys is nil if the cluster has no key.
	log       *slog.Logger
	inherited *inherited
	issuer    *issuer

	// isAutomatic reports that the gateway can serve HTTPS with a certificate from the cluster's authority.
	isAutomatic bool
	// isPlain reports that the node's setting or its last start has chosen plain HTTP.
	isPlain bool
	// isPod reports that the node is a pod of the Helm chart. hasOwnChoice reports that its settings choose a scheme.
	isPod, hasOwnChoice bool
	caFile              string // caFile is the path at which the node keeps the authority's certificate.
	// restoredFile is the path at which foci confirm-restore leaves the authority of the original cluster.
	restoredFile string

	// pruned is when the node last asked the other nodes for their cluster keys. Only one goroutine at a time uses it.
	pruned time.Time
}

// isAutomatic reports whether a gateway with the given settings can serve HTTPS with the cluster's authority. Without a
// cluster key, nothing could protect an authority, and anyone could forge requests anyway.
func isAutomatic(s *settings.S3, hasKey bool) bool {
	wantsHTTPS := s.PlainHTTP != nil && !*s.PlainHTTP
	return hasKey && s.Listen != "" && s.Cert == "" && (settings.IsExposed(s.Listen) || wantsHTTPS)
}

// servesPlain reports whether the gateway accepts plain HTTP. Only a pod follows the layout: all pods share one Service, so
// a new pod must serve the scheme that the other pods have kept from an earlier release.
func (g *gatewayTLS) servesPlain(stored layout.Gateways) bool {
	return g.isPlain || g.isPod && !g.hasOwnChoice && stored.Scheme == layout.SchemeHTTP
}

// nextScheme returns the value for [layout.Gateways.Scheme]. Once the chart has chosen a scheme, the plain HTTP of an earlier
// release ends for good. Otherwise it would return when the chart stops choosing, as it does for a LoadBalancer.
func (g *gatewayTLS) nextScheme(stored string) string {
	switch {
	case g.isPod && g.hasOwnChoice && stored == layout.SchemeHTTP:
		return layout.SchemeHTTPS
	case g.isPod && !g.hasOwnChoice && stored == "" && g.isPlain:
		return layout.SchemeHTTP
	}
	return stored
}

// stored returns the cluster's settings, which are empty while the node has no layout.
func (g *gatewayTLS) stored() layout.Gateways {
	if l := g.node.Layout(); l != nil {
		return l.Gateways
	}
	return layout.Gateways{}
}

// requiresHTTPS reports whether the gateway refuses plain requests, and serves a certificate from the cluster's authority.
func (g *gatewayTLS) requiresHTTPS() bool {
	return g.isAutomatic && !g.servesPlain(g.stored())
}

// start makes one attempt to update the cluster's settings, so that the first client can connect. It returns a function that
// stops the further updates.
func (g *gatewayTLS) start(patience time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	_ = g.updateWithin(ctx, patience) // run repeats the attempt, and logs the error.
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		g.run(ctx)
	}()
	return func() {
		cancel()
		<-ended
	}
}

// run calls update after each change of the layout or of the cluster keys, and periodically, until ctx ends.
func (g *gatewayTLS) run(ctx context.Context) {
	var seen *layout.Snapshot
	var checked time.Time
	var sealedFor []auth.Key
	for logged := ""; wait.For(ctx, gatewayTick); {
		l, keys := g.node.Layout(), g.clusterKeys()
		if l == seen && slices.Equal(keys, sealedFor) && time.Since(checked) < gatewayRecheck && !g.hasRestored() {
			continue
		}
		switch err := errors.Join(g.inherited.save(), g.takeRestored(ctx), g.update(ctx)); {
		case err == nil:
			seen, sealedFor, checked, logged = l, keys, time.Now(), ""
		case ctx.Err() == nil && err.Error() != logged:
			logged = err.Error()
			g.log.Warn("cannot update the cluster's settings for HTTPS yet", "err", err)
		}
	}
	// The last cluster key that can decrypt the authority may just have been removed from the key file. The next process
	// would then be unable to decrypt the authority.
	g.keys.Recheck()
	if a := g.stored().Authority; a != nil && !g.issuer.opensAfterRestart(a) {
		if err := g.updateWithin(context.WithoutCancel(ctx), gatewayWait); err != nil {
			g.log.Warn("the authority for S3 may still need the old cluster key", "err", err)
		}
	}
}

func (g *gatewayTLS) hasRestored() bool {
	_, err := files.OS().Stat(g.restoredFile)
	return g.keys != nil && err == nil
}

// takeRestored replaces the cluster's authority with the authority in g.restoredFile, if that file exists.
func (g *gatewayTLS) takeRestored(ctx context.Context) error {
	if !g.hasRestored() {
		return nil
	}
	restored, err := s3ca.LoadRestored(g.restoredFile)
	if err != nil || restored == nil {
		return err
	}
	if !g.issuer.opensAfterRestart(restored) {
		return fmt.Errorf("%s: %w", g.restoredFile, s3ca.ErrSealed)
	}
	err = g.node.ChangeGateways(ctx, "restores the authority for S3", func(next layout.Gateways) (layout.Gateways, error) {
		next.Authority = restored
		return next, nil
	})
	if err != nil {
		return err
	}
	if err := vfs.OS().Remove(g.restoredFile); !errors.Is(err, fs.ErrNotExist) { // The nodes of foci up share the file, so another node may have removed it.
		return err
	}
	return nil
}

func (g *gatewayTLS) clusterKeys() []auth.Key {
	if g.keys == nil {
		return nil
	}
	return g.keys.All(time.Now())
}

func (g *gatewayTLS) updateWithin(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return g.update(ctx)
}

// update commits the changes that the node needs in the cluster's settings, and writes the file that clients must trust.
func (g *gatewayTLS) update(ctx context.Context) error {
	if l := g.node.Layout(); l == nil || l.Unmigrated != nil || g.keys == nil {
		return nil
	}
	sealing, err := g.keys.SealingKeys(time.Now())
	if err != nil {
		return err
	}
	stored := g.stored()
	retired := g.retiredKeys(ctx, stored.Authority, sealing)
	change := func(stored layout.Gateways) (layout.Gateways, error) { return g.next(stored, sealing, retired) }
	next, err := change(stored)
	if err == nil && !reflect.DeepEqual(next, stored) {
		err = g.node.ChangeGateways(ctx, "updates the settings for HTTPS", change)
	}
	return errors.Join(err, g.writeCA())
}

// next returns the settings that should replace the stored settings.
func (g *gatewayTLS) next(stored layout.Gateways, sealing []hpke.PrivateKey, retired func(layout.AuthorityKey) bool) (layout.Gateways, error) {
	next, needsAuthority := stored, g.isAutomatic && !g.servesPlain(stored)
	next.Scheme = g.nextScheme(stored.Scheme)
	var a *s3ca.Authority
	var copies layout.AuthorityKeys
	var err error
	switch {
	case stored.Authority != nil:
		a, err = g.issuer.open(stored.Authority)
		copies = slices.DeleteFunc(slices.Clone(stored.Authority.Keys), retired)
	case needsAuthority:
		a, err = s3ca.New()
	}
	if a == nil && !needsAuthority { // A node that cannot decrypt the authority can still serve plain HTTP.
		return next, nil
	}
	if err == nil && needsAuthority {
		a, err = a.Permit(g.issuer.presentNames())
	}
	if err == nil {
		next.Authority, err = a.Seal(copies, sealing)
	}
	return next, err
}

// retiredKeys returns a predicate that selects the retired copies of the authority's key. A copy is retired if no
// responding node has its cluster key. A key that only this node lacks is not retired, because nodes in neighboring
// steps of a rotation would then keep undoing each other's layout changes.
func (g *gatewayTLS) retiredKeys(ctx context.Context, a *layout.Authority, sealing []hpke.PrivateKey) func(layout.AuthorityKey) bool {
	foreign := map[string]bool{}
	isRetired := func(k layout.AuthorityKey) bool { return foreign[string(k.For)] }
	if a == nil || time.Since(g.pruned) < gatewayRecheck {
		return isRetired
	}
	for _, k := range a.Keys {
		foreign[string(k.For)] = true
	}
	for _, key := range sealing {
		delete(foreign, string(key.PublicKey().Bytes()))
	}
	if len(foreign) == 0 {
		return isRetired
	}
	g.pruned = time.Now()
	own := client.Hosted(g.node.Peer())
	defer own.Close() // The node's peer stays open.
	for n := range peer.NodeStates(ctx, own) {
		if n.Node != nil {
			for _, public := range n.Node.SealingKeys {
				delete(foreign, string(public))
			}
		}
	}
	return isRetired
}

// writeCA keeps the file equal to the authority's certificate, if the gateway uses the authority.
func (g *gatewayTLS) writeCA() error {
	a := g.stored().Authority
	if a == nil || !g.isAutomatic {
		return nil
	}
	text := s3ca.PEM(a)
	if old, _ := files.ReadFile(files.OS(), g.caFile, maxPEMFile); bytes.Equal(old, text) { // An unreadable file is replaced.
		return nil
	}
	if err := files.OS().WriteFile(g.caFile, text); err != nil {
		return &foci.Error{Kind: foci.ReadOnly, Where: g.caFile, Msg: "cannot be written", Err: err, Fix: "get the file with foci s3-ca"}
	}
	g.log.Info("S3 clients must trust this file for HTTPS; see foci help s3-ca", "file", g.caFile)
	return nil
}

// caFileOf returns the absolute path of the authority's certificate in a node's directory.
func caFileOf(dir string) string {
	path := filepath.Join(dir, s3ca.File)
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
