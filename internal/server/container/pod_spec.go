package container

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// MaxDisks is the maximum number of disks of a pod.
const MaxDisks = 32

// podSpec is the JSON in which the Helm chart describes a release to its pods. It is part of the pod template, so it always
// matches the pod's volumes. It lacks the number of replicas, so that scaling restarts no pod.
type podSpec struct {
	// Release is the name of the StatefulSet.
	Release string `json:"release"`
	// Protocol is the protocol of the chart's release, which is also in the pods' protocolLabel.
	Protocol int `json:"protocol"`
	// Config is the path of the template of foci.toml, in which POD stands for the pod's name.
	Config string `json:"config"`
	// ServiceAccount is the directory with the pod's credentials for the Kubernetes API.
	ServiceAccount string `json:"serviceAccount"`
	// Secret is the name of the Secret that the pods write.
	Secret string `json:"secret"`
	// Given describes the Secret in which the user can provide a layout and keys.
	Given struct {
		Name     string `json:"name"`
		Dir      string `json:"dir"`      // Dir is the mount point. It is empty if there is no such Secret.
		Required bool   `json:"required"` // Required reports that the user has chosen the Secret's name.
	} `json:"given"`

	Disks int `json:"disks"`
	// DiskLimit is how much of each disk a pod may use, or 0.
	DiskLimit display.Size `json:"diskLimit"`
	// Placement is the placement of a new cluster. If it is empty, the cluster is automatic unless the values name groups.
	Placement string `json:"placement"`
	// Groups is 0 unless the chart's values set it.
	Groups int `json:"groups"`
	// Zones, unless it is empty, lists the zone of each replica. ZoneLabel is the label of a Kubernetes node that names its zone.
	Zones     []string `json:"zones"`
	ZoneLabel string   `json:"zoneLabel"`

	// HoldSeconds limits how long a pod keeps running after SIGTERM if the cluster cannot spare it. Zero disables the
	// wait.
	HoldSeconds int32 `json:"holdSeconds"`

	// Settings are defaults for foci.toml. AutoSettings are further defaults that apply only if the pods have created
	// the cluster. In any other cluster, an upgrade must not open new endpoints.
	Settings     tomlTable `json:"settings"`
	AutoSettings tomlTable `json:"autoSettings"`

	// Root is the directory with the files accessKey and secretKey of the root user. Empty selects the generated user.
	Root  string `json:"root"`
	Users []struct {
		Name   string `json:"name"`
		Rights string `json:"rights"`
		Secret string `json:"secret"` // Secret is the path of the file with the user's secret.
	} `json:"users"`
	Buckets []Bucket `json:"buckets"`
	// Compress is the default compression for new buckets. Empty leaves the cluster's default as it is.
	Compress client.Compression `json:"compress"`
}

func parsePodSpec(text string) (*podSpec, error) {
	s := new(podSpec)
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(s); err != nil {
		return nil, &foci.Error{Kind: foci.Invalid, Where: envPod, Msg: "the chart's description of the pod is invalid", Err: err, Fix: "check the values, and use the chart and the image of the same release"}
	}
	if err := layout.CheckLimit(int64(s.DiskLimit)); err != nil && s.DiskLimit != 0 {
		return nil, fmt.Errorf("diskLimit: %w", err)
	}
	switch {
	case s.Protocol != wire.Protocol: // A chart for another protocol would let the pod migrate its volumes in an ordinary rollout.
		return nil, &foci.Error{
			Kind: foci.Invalid, Where: envPod, Msg: fmt.Sprintf("the chart is not made for protocol %d, which this image speaks", wire.Protocol),
			Fix: "use the chart and the image of the same release",
		}
	case s.Release == "" || s.Secret == "" || s.Config == "":
		return nil, foci.Errorf(foci.Invalid, "%s: release, secret or config is missing", envPod)
	case s.Disks < 1 || s.Disks > MaxDisks:
		return nil, foci.Errorf(foci.Invalid, "%d disks: want 1 to %d", s.Disks, MaxDisks)
	case s.HoldSeconds < 0:
		return nil, foci.Errorf(foci.Invalid, "holdSeconds is %d: want 0 or more", s.HoldSeconds)
	case s.Placement != "" && s.Placement != topology.PlacementAutomatic && s.Placement != topology.PlacementManual:
		return nil, foci.Errorf(foci.Invalid, "placement %q: want automatic or manual", foci.Clip(s.Placement))
	case s.copies() < 1 || s.copies() > foci.MaxGroups:
		return nil, foci.Errorf(foci.Invalid, "%d groups or zones: want 1 to %d", s.copies(), foci.MaxGroups)
	}
	return s, (&Declaration{Buckets: s.Buckets, Compress: s.Compress}).Check()
}

// copies returns how many replicas of each object a new cluster has once it has grown.
func (s *podSpec) copies() int { return cmp.Or(len(s.Zones), s.Groups, usualReplicas) }

// checkValues returns an error if the values ask a running cluster for a change that needs a preview and a confirmation.
func (s *podSpec) checkValues(l *layout.Layout) error {
	switch {
	case s.Placement != "" && l.IsAutomatic() != (s.Placement == topology.PlacementAutomatic):
		return fmt.Errorf("the value placement is %[1]s, but the pods never switch a running cluster: run foci layout placement %[1]s, or change the value", s.Placement)
	case l.IsAutomatic() && len(s.Zones) == 0 && s.Groups != 0 && s.Groups != l.Automatic.Replicas:
		return fmt.Errorf("the value groups is %[1]d, but the automatic cluster is set to %[2]s: run foci layout replicas %[1]d, or set the value to 0",
			s.Groups, display.Plural(l.Automatic.Replicas, "replica"))
	}
	return nil
}

// ordinal returns the number of the release's pod with the given name, or -1 for any other name.
func (s *podSpec) ordinal(name string) int {
	digits, ok := strings.CutPrefix(name, s.Release+"-")
	if i, err := strconv.Atoi(digits); ok && err == nil && i >= 0 && strconv.Itoa(i) == digits {
		return i
	}
	return -1
}

// isUnmounted reports whether a PersistentVolumeClaim belongs to the release, but to none of its present pods and disks.
func (s *podSpec) isUnmounted(claim string, replicas int) bool {
	volume, pod, _ := strings.Cut(claim, "-")
	disk, err := strconv.Atoi(strings.TrimPrefix(volume, "disk"))
	if volume != "data" && (err != nil || !strings.HasPrefix(volume, "disk")) {
		return false
	}
	ordinal := s.ordinal(pod)
	return ordinal >= replicas || ordinal >= 0 && disk > s.Disks
}

// declaration reads the secrets of the declared users. It leaves out a user whose secret is missing or invalid, because a
// node must start even if such a Secret has been deleted.
func (s *podSpec) declaration(generated volumeState) (*Declaration, error) {
	d := &Declaration{Buckets: s.Buckets, Compress: s.Compress, Roster: &Roster{Release: s.Release}}
	var errs []error
	read := func(path string) string {
		text, err := readOptional(path)
		if err == nil && text == nil {
			err = fmt.Errorf("%s does not exist: create the Secret that the values name, with that key", path)
		}
		errs = append(errs, err)
		return strings.TrimSpace(string(text))
	}
	valid := func(u *User) bool {
		err := u.Check()
		errs = append(errs, err)
		return err == nil
	}
	root := User{Name: generated.AccessKey, Rights: rights.Full().String(), Secret: generated.SecretKey}
	if s.Root != "" {
		root.Name, root.Secret = read(filepath.Join(s.Root, accessKeyField)), read(filepath.Join(s.Root, secretKeyField))
	}
	if root.Name != "" && valid(&root) {
		d.Root = &root
	}
	for _, u := range s.Users {
		d.Roster.Names = append(d.Roster.Names, u.Name)
		user := User{Name: u.Name, Rights: u.Rights, Secret: read(u.Secret)}
		switch {
		case user.Name == root.Name:
			errs = append(errs, fmt.Errorf("user %s has the name of the root user: choose another name", user.Name))
		case valid(&user):
			d.Users = append(d.Users, user)
		}
	}
	slices.Sort(d.Roster.Names)
	return d, errors.Join(errs...)
}
