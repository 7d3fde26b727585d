package container

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/server/kubeapi"
)

// Nodes of two protocols cannot connect, so a rollout would wait forever for its first new pod to become ready. A pod
// is "old" if its protocolLabel differs from this build's protocol. An upgrade from old pods has these steps:
//
//  1. Helm's pre-upgrade hook runs [PrepareUpgrade], which uses the foci command of an old pod. If the hook fails, Helm
//     changes nothing.
//  2. Helm changes the StatefulSet, and the rollout replaces one pod.
//  3. The new pod deletes all pods together, including itself; see [Pod.replaceOldPods].
//
// The hook cannot delete the pods, because they could return before Helm has changed their template. Step 3 also proves
// that the new image starts before the old pods stop, and before any volume is migrated.

const (
	// protocolLabel holds a pod's protocol. Charts before 0.9.0 do not set the label.
	protocolLabel = "foci-store.github.io/protocol"
	// upgradeMaintenance is how long healing stays suspended. The suspension must last until the old keepers have stopped.
	upgradeMaintenance = 30 * time.Minute
	// oldCommandTimeout limits one command in an old pod.
	oldCommandTimeout = 2 * time.Minute
	// usageStatus is the exit status of a foci program that lacks a command.
	usageStatus = 2
)

// pods returns the release's pods that are not terminating, and the old pods among them.
func (s *podSpec) pods(ctx context.Context, api *kubeapi.Client) (all, old []kubeapi.Pod, err error) {
	all, err = api.Pods(ctx, "app="+s.Release)
	all = slices.DeleteFunc(all, func(p kubeapi.Pod) bool { return s.ordinal(p.Name) < 0 || p.IsTerminating() })
	old = slices.DeleteFunc(slices.Clone(all), func(p kubeapi.Pod) bool { return s.hasOwnProtocol(p.Labels) })
	return all, old, err
}

func (s *podSpec) hasOwnProtocol(labels map[string]string) bool {
	return labels[protocolLabel] == strconv.Itoa(s.Protocol)
}

// PrepareUpgrade does nothing unless the release has old pods. If the release has old pods, it fails if a writable
// mount is connected, and otherwise suspends healing. The replicas argument is the number of pods after the upgrade.
func PrepareUpgrade(ctx context.Context, replicas int, getenv func(string) string, out io.Writer) error {
	spec, err := parsePodSpec(getenv(envPod))
	if err != nil {
		return err
	}
	api, err := kubeapi.New(spec.ServiceAccount, getenv, nil)
	if err != nil {
		return err
	}
	_, old, err := spec.pods(ctx, api)
	if err != nil || len(old) == 0 {
		return err
	}
	if slices.ContainsFunc(old, func(p kubeapi.Pod) bool { return spec.ordinal(p.Name) >= replicas }) {
		return &foci.Error{
			Kind: foci.Invalid, Msg: fmt.Sprintf("the upgrade lowers replicas to %d, but no pod can drain while the protocol changes", replicas),
			Fix: "set replicas to the present number of pods, and lower it after the upgrade",
		}
	}
	var failures error
	for _, pod := range old {
		err := oldPod{api, pod.Name}.prepare(ctx, out)
		if err == nil || foci.KindOf(err) == foci.Busy {
			return err
		}
		failures = errors.Join(failures, err)
	}
	return &foci.Error{
		Kind: foci.Unreachable, Msg: "no old pod can list the mounts and suspend healing", Err: failures,
		Fix: "repair the cluster first, or stop all mounts yourself and pass --no-hooks to helm upgrade",
	}
}

// oldPod runs the foci command of an earlier release.
type oldPod struct {
	api  *kubeapi.Client
	name string
}

// prepare fails with Busy if a writable mount is connected, and otherwise suspends healing.
func (p oldPod) prepare(ctx context.Context, out io.Writer) error {
	systems, err := runJSON[fsadmin.Summary](ctx, p, "fs", "ls")
	if err != nil {
		return err
	}
	var mounts []string
	for _, s := range systems {
		for _, m := range s.Mounts {
			if m.Active {
				mounts = append(mounts, fmt.Sprintf("%s on host %q at %q", s.Name, m.Host, m.Path))
			}
		}
	}
	if len(mounts) > 0 {
		return &foci.Error{
			Kind: foci.Busy, Msg: "these mounts cannot connect to the new release, and would lose their unstored changes: " + strings.Join(mounts, ", "),
			Fix: "unmount them, or upgrade the CSI chart first if they are its volumes; then repeat helm upgrade",
		}
	}
	return p.suspendHealing(ctx, out)
}

// suspendHealing keeps the old keepers from rebuilding the data of the first new pod, which they see as down.
func (p oldPod) suspendHealing(ctx context.Context, out io.Writer) error {
	states, err := runJSON[topology.HealingStatus](ctx, p, "healing")
	if foci.KindOf(err) == foci.Invalid { // Releases before 0.6.0 do not heal.
		return nil
	}
	if err != nil {
		return err
	}
	// A new maintenance would replace a longer one that an administrator has started.
	isEnough := func(m topology.Maintenance) bool { return m.Node == "" && m.Remaining >= upgradeMaintenance }
	if len(states) == 1 && (!states[0].Enabled || slices.ContainsFunc(states[0].Maintenance, isEnough)) {
		return nil
	}
	if _, err := runJSON[topology.Maintenance](ctx, p, "maintenance", "start", "--for", upgradeMaintenance.String()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "the cluster is in maintenance for %v\n", upgradeMaintenance)
	return err
}

// runJSON runs a foci command in an old pod, and decodes each line of its output. It fails with Invalid if that release lacks the command.
func runJSON[T any](ctx context.Context, p oldPod, args ...string) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, oldCommandTimeout)
	defer cancel()
	result, err := p.api.Exec(ctx, p.name, "foci", slices.Concat([]string{"foci"}, args, []string{"--json"})...)
	if err != nil {
		return nil, err
	}
	if result.Status != 0 {
		kind := foci.Unreachable
		if result.Status == usageStatus {
			kind = foci.Invalid
		}
		return nil, foci.Errorf(kind, "foci %s fails in pod %s: %.400q", strings.Join(args, " "), p.name, result.Stderr)
	}
	var values []T
	for line := range bytes.Lines(result.Stdout) {
		var value T
		if err := json.Unmarshal(line, &value); err != nil {
			return nil, foci.Errorf(foci.Unreachable, "foci %s prints unexpected JSON in pod %s: %w", strings.Join(args, " "), p.name, err)
		}
		values = append(values, value)
	}
	return values, nil
}

// replaceOldPods deletes all pods if the release has an old pod, and reports whether it has done so. It deletes the new pods
// too, because an old pod skips its [hold] only if all pods were deleted together.
func (p *Pod) replaceOldPods(ctx context.Context) (deleted bool) {
	ctx, cancel := context.WithTimeout(ctx, apiWait)
	defer cancel()
	var doomed []kubeapi.Pod
	err := retry(ctx, p.log, "the pod cannot replace the pods of another protocol", func() (err error) {
		if doomed == nil { // List only once. After a partial failure, a new list might have no old pod left.
			if doomed, err = p.podsToReplace(ctx); err != nil {
				return err
			}
		}
		var deletions errgroup.Group
		for _, pod := range doomed {
			deletions.Go(func() error { return p.api.DeletePod(ctx, pod) })
		}
		return deletions.Wait()
	})
	return err == nil && doomed != nil
}

// podsToReplace returns all pods if any pod is old, and otherwise nil.
func (p *Pod) podsToReplace(ctx context.Context) ([]kubeapi.Pod, error) {
	all, old, err := p.spec.pods(ctx, p.api)
	if err != nil || len(old) == 0 {
		return nil, err
	}
	// After a rollback, or during a later upgrade, the pods would not return with this protocol.
	labels, err := p.api.TemplateLabels(ctx, p.spec.Release)
	if err != nil || !p.spec.hasOwnProtocol(labels) {
		return nil, err
	}
	p.log.Info("all pods restart together, because the protocol changes", "old", old[0].Name, "protocol", p.spec.Protocol)
	return all, nil
}
