package container

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/server/kubeapi"
	"github.com/foci-store/foci/internal/server/settings"
)

// The environment variables that the Helm chart sets.
const (
	envPod     = "FOCI_POD"      // envPod holds a podSpec.
	envPodName = "FOCI_POD_NAME" // envPodName is the pod's name.
	envPodNode = "FOCI_POD_NODE" // envPodNode is the name of the Kubernetes node that runs the pod.
	envPodZone = "FOCI_POD_ZONE" // envPodZone is the zone of that Kubernetes node. It is optional.
)

// apiWait is how long a pod with data waits for the Kubernetes API before it continues without the API.
const apiWait = 10 * time.Second

// apiOutage is how long the Kubernetes API may be unreachable before a stopping pod gives up on it.
const apiOutage = 10 * time.Minute

// Pod is a node of the Helm chart.
type Pod struct {
	Node
	// Reload makes the server reload its settings. The caller sets it before [Node.Started].
	Reload func()

	spec     *podSpec
	api      *kubeapi.Client
	ordinal  int
	kubeNode string

	joiningSince time.Time // joiningSince is when the pod first tried to choose its group in a running cluster.

	registered  bool      // registered reports whether this process has registered as a founder.
	reachedAPI  time.Time // reachedAPI is when the pod last read its Secret from the Kubernetes API.
	certificate []byte    // certificate is the S3 gateway's certificate at the last check.
}

// PreparePod prepares the node of a pod. It waits until the pod knows its cluster, which can depend on the other pods.
func PreparePod(ctx context.Context, h hostenv.Host, dir string, log *slog.Logger) (*Pod, error) {
	getenv := h.Getenv
	if getenv(envPod) == "" {
		return nil, foci.Errorf(foci.Invalid, "%s is not set: this command runs in the pods of the Helm chart; elsewhere, use foci container", envPod)
	}
	spec, err := parsePodSpec(getenv(envPod))
	if err != nil {
		return nil, err
	}
	p := &Pod{spec: spec, ordinal: spec.ordinal(getenv(envPodName)), kubeNode: getenv(envPodNode)}
	if p.ordinal < 0 {
		return nil, foci.Errorf(foci.Invalid, "%s: %q is not a pod of the StatefulSet %s", envPodName, foci.Clip(getenv(envPodName)), spec.Release)
	}
	if p.api, err = kubeapi.New(spec.ServiceAccount, getenv, h.Network); err != nil {
		return nil, err
	}
	vol, lock, err := openVolume(h.Files(), dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	p.ConfigFile, p.vol, p.log, p.groups, p.disks = vol.path(settings.File), vol, log, spec.copies(), spec.Disks
	p.host = h
	p.limit = diskLimit{int64(spec.DiskLimit), "the value diskLimit"}
	p.pickGroup, p.upkeep = p.group, p.keepUp
	p.declared = func() (*Declaration, error) { return spec.declaration(vol.state()) }
	// The pod needs its name and addresses before it knows whether the automatic endpoints apply. The chart's value
	// "settings" may be valid only with those endpoints, or only without them, so try both.
	if _, p.config, err = spec.config(getenv(envPodName), false); err != nil {
		_, p.config, err = spec.config(getenv(envPodName), true)
	}
	if err != nil {
		return nil, err
	}
	if err := p.findPlace(ctx, getenv(envPodZone)); err != nil {
		return nil, err
	}
	c, err := p.learnCluster(ctx)
	if err != nil {
		return nil, err
	}
	if !p.reachedAPI.IsZero() && p.replaceOldPods(ctx) {
		<-ctx.Done() // If the process exited now, the kubelet could restart it before the deletion takes effect.
		return nil, foci.Errorf(foci.Canceled, "the pod has stopped, so that all pods restart together")
	}
	var text []byte
	if text, p.config, err = spec.config(getenv(envPodName), c.Generated); err != nil {
		return nil, err
	}
	if err := p.fillVolume(ctx, c); err != nil {
		return nil, err
	}
	return p, vol.write(settings.File, text)
}

// config returns a pod's configuration file. The "generated" argument reports whether the pods have created the
// cluster.
func (s *podSpec) config(pod string, generated bool) ([]byte, *settings.Node, error) {
	template, err := files.ReadTextFile(files.OS(), s.Config, maxFile)
	if err != nil {
		return nil, nil, foci.Errorf(foci.Invalid, "the chart's configuration cannot be read: %w", err)
	}
	var text []byte
	for line := range bytes.Lines(template) {
		text = append(text, bytes.Replace(line, []byte("POD"), []byte(pod), 1)...)
	}
	t, err := parseTable(text)
	if err != nil {
		return nil, nil, fmt.Errorf("foci.toml in the chart's ConfigMap, which includes the value settings: %w", err)
	}
	yieldToCertificate(t, s.Settings, "console", "self_signed")
	yieldToCertificate(t, s.Settings, "s3", "plain_http")
	yieldToCertificate(t, s.AutoSettings, "s3", "plain_http")
	addDefaults(t, s.Settings)
	if generated {
		addDefaults(t, s.AutoSettings)
	}
	return encodeConfig(t)
}

// learnCluster waits until the pods agree on the cluster. A pod with data does not depend on the Kubernetes API.
func (p *Pod) learnCluster(ctx context.Context) (c *cluster, err error) {
	own, given, err := p.localSources()
	if err != nil {
		return nil, err
	}
	limited := ctx
	if own != nil {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, apiWait)
		defer cancel()
	}
	err = retry(limited, p.log, "waiting for the cluster's keys", func() (err error) {
		c, err = p.syncSecret(limited)
		return err
	})
	if foci.KindOf(err) == foci.Canceled && ctx.Err() == nil {
		p.log.Warn("the pod starts with the keys on its volume, because it cannot use the pods' Secret", "err", err)
		return p.spec.merge(nil, own, given)
	}
	return c, err
}

// fillVolume stores the cluster's keys on the volume, and a layout if the volume has none.
func (p *Pod) fillVolume(ctx context.Context, c *cluster) error {
	e := newEnvironment(p.vol.fs)
	e.keys = c.keys
	r := startup.Request{
		Kind: startup.Pod, Name: p.config.Name, Keys: identity.FingerprintKeys(c.keys), Origin: *c.Origin, Joins: true,
		Terms: startup.Terms{Key: p.spec.Secret},
	}
	s, err := p.newStarter(podKind{}, e, r)
	if err != nil {
		return err
	}
	if blank := p.vol.state().Blank; blank != "" && c.Founders[r.Name].Volume == blank {
		s.facts.Founded = summarize(c.layout)
	}
	// After an error, the pod has no fallback, and can get a layout only from the running cluster.
	if _, given, _ := p.localSources(); given != nil && len(given.layout.Nodes) > 0 {
		s.facts.Fallback = summarize(given.layout)
	}
	s.saveSecrets = func() error {
		return cmp.Or(
			p.vol.update(func(s *volumeState) { s.Generated, s.AccessKey, s.SecretKey = c.Generated, c.accessKey, c.secretKey }),
			p.vol.write(tokenFile, []byte(c.token+"\n")),
		)
	}
	_, err = s.run(ctx)
	return err
}

// podKind adds nothing to a start, because the chart supplies the settings, and the pods create their cluster together.
type podKind struct{}

func (podKind) configure(*startup.Plan) error { return nil }

func (podKind) describe(*startup.Plan) (*layout.Plan, error) {
	return nil, foci.Errorf(foci.Internal, "a pod cannot found a cluster by itself")
}

// group returns the pod's group, or 0 in an automatic cluster. The pod's zone determines the group if the release has
// zones. Otherwise the pod's machine determines the group. For the empty layout of a new cluster, the result is only a
// preference; see [Pod.plan].
func (p *Pod) group(ctx context.Context, l *layout.Layout) (foci.Group, error) {
	if l.IsAutomatic() {
		return 0, nil
	}
	if len(p.spec.Zones) == 0 {
		preferred := topology.GroupByOrdinal(l, p.groups, p.ordinal)
		if len(l.Nodes) == 0 {
			return preferred, nil
		}
		return p.groupByPlace(ctx, l, preferred)
	}
	zone, err := p.api.NodeLabel(ctx, p.kubeNode, p.spec.ZoneLabel)
	if err != nil {
		return 0, err
	}
	i := slices.Index(p.spec.Zones, zone)
	if i < 0 {
		return 0, waiting(fmt.Sprintf("the label %s of Kubernetes node %s is %q, but the value zones lists %s", p.spec.ZoneLabel, p.kubeNode, zone, strings.Join(p.spec.Zones, ", ")))
	}
	return foci.Group(i + 1), nil
}

// keepUp restores and renews the shared Secret, reloads a changed certificate, and reports a layout that contradicts the values.
func (p *Pod) keepUp(ctx context.Context) {
	p.reloadCertificate()
	if p.served.Unready() != "" { // The Kubernetes API may have been down when the pod started.
		p.replaceOldPods(ctx)
	}
	_, err := p.syncSecret(ctx)
	err = foci.Except(err, foci.Conflict) // After a conflict, another pod has done the work.
	if l := p.served.Layout(); l != nil {
		err = errors.Join(err, p.spec.checkValues(l.Layout))
	}
	if err = errors.Join(err, p.checkPlacement(ctx)); err != nil && ctx.Err() == nil {
		p.log.Warn("the release needs attention", "why", err)
	}
}

// reloadCertificate makes the node reload the S3 gateway's certificate if the kubelet has replaced the file.
func (p *Pod) reloadCertificate() {
	if !filepath.IsAbs(p.config.S3.Cert) {
		return
	}
	now, _ := readOptional(p.config.S3.Cert) // The reload reports an unreadable file.
	if p.certificate != nil && !bytes.Equal(now, p.certificate) {
		p.Reload()
	}
	p.certificate = append([]byte{}, now...)
}

// checkPlacement returns an error if the layout has nodes without pods, if the pod's group is not that of its zone,
// or if a machine holds too many replicas.
func (p *Pod) checkPlacement(ctx context.Context) error {
	l := p.served.Layout()
	replicas, err := p.api.Replicas(ctx, p.spec.Release)
	if err != nil || l == nil || replicas == 0 {
		return err
	}
	if extra := p.spec.surplus(l.Layout, replicas); len(extra) > 0 {
		return fmt.Errorf("replicas is %d, but the layout still has node %s: unless that pod is draining, raise replicas again so that its data is available", replicas, extra[0].Name)
	}
	if own := plannedGroup(l, p.served.ID()); own != 0 && len(p.spec.Zones) > 0 && !wasPlanned(l.Backends) {
		group, err := p.group(ctx, l.Layout)
		if err == nil && group != own {
			err = fmt.Errorf("the pod's zone belongs to group %d, but its node is in group %d, so one zone may hold several replicas: reorder the list zones in the chart's values", group, own)
		}
		if err != nil {
			return err
		}
	}
	return p.checkMachines(ctx, l)
}
