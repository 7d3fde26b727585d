//go:build linux

package main

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/foci-store/foci/csi/internal/driver"
	"github.com/foci-store/foci/csi/internal/provision"
	"github.com/foci-store/foci/internal/base/release"
)

const chartDir = "../../../deploy/helm/foci-csi"

// manifest has the fields of the chart's objects that the test checks.
type manifest struct {
	Kind       string
	Metadata   struct{ Name string }
	Parameters map[string]string
	Spec       struct {
		FSGroupPolicy  string                `yaml:"fsGroupPolicy"`
		UpdateStrategy struct{ Type string } `yaml:"updateStrategy"`
		Template       struct {
			Spec struct {
				Priority   string `yaml:"priorityClassName"`
				HostPID    bool   `yaml:"hostPID"`
				Containers []struct {
					Name, Image string
					Args        []string
					Resources   struct{ Requests map[string]string }
					Mounts      []struct{ Name string } `yaml:"volumeMounts"`
				}
				Volumes []struct {
					Name   string
					Secret any
				}
			}
		}
	}
}

func render(t *testing.T, flags ...string) (all []manifest) {
	t.Helper()
	text, err := exec.Command("helm", append([]string{"template", "csi", chartDir, "--api-versions", "snapshot.storage.k8s.io/v1"}, flags...)...).Output()
	must(t, err)
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var m manifest
		if err := d.Decode(&m); errors.Is(err, io.EOF) {
			return all
		} else {
			must(t, err)
		}
		all = append(all, m)
	}
}

func TestChart(t *testing.T) {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("the test needs helm in PATH")
	}
	description, err := exec.Command("helm", "show", "all", chartDir).Output()
	for _, want := range []string{"\nversion: " + release.Version + "\n", "\ndriverName: " + driver.DefaultName + "\n"} {
		if !bytes.Contains(description, []byte(want)) {
			t.Errorf("the chart lacks %q (%v)", want, err)
		}
	}
	text, err := exec.Command("helm", "template", chartDir, "--set=controller.nodeselector.trusted=yes").CombinedOutput()
	if err == nil || !bytes.Contains(text, []byte("nodeselector")) {
		t.Errorf("a misspelled value gives %v and %.200q", err, text)
	}
	for _, flags := range [][]string{nil, {"--values", filepath.Join(chartDir, "ci", "external.yaml")}} {
		var commands []string
		for _, m := range render(t, flags...) {
			must(t, errorOf(provision.ParseParameters(m.Parameters)))
			commands = append(commands, checkPod(t, &m)...)
		}
		if got := strings.Join(commands, " "); got != "mounter node controller keep-mounters" {
			t.Errorf("with %q, the pods run %q", flags, got)
		}
	}
}

// A Job is immutable and runs once, so it needs a new name whenever its pod or the mounter's pod changes.
func TestChartRepeatsItsJob(t *testing.T) {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("the test needs helm in PATH")
	}
	job := func(value string) string {
		for _, m := range render(t, "--set", value) {
			if m.Kind == "Job" {
				return m.Metadata.Name
			}
		}
		return ""
	}
	if first, second := job("image=foci-csi:1"), job("image=foci-csi:2"); first == second {
		t.Errorf("two images have the Job %q", first)
	}
	if reused, off := job("mounter.markUpdated=null"), job("mounter.markUpdated=false"); reused == "" || off != "" {
		t.Errorf("the Job is %q with the values of 0.5.0, and %q if it is switched off", reused, off)
	}
}

// With the policy File, the kubelet gives every file of any volume to the fsGroup of each pod that starts.
func TestChartProtectsSharedFilesFromFSGroup(t *testing.T) {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("the test needs helm in PATH")
	}
	var policy string
	var args []string
	for _, m := range render(t) {
		policy += m.Spec.FSGroupPolicy
		for _, c := range m.Spec.Template.Spec.Containers {
			args = append(args, c.Args...)
		}
	}
	if policy != "ReadWriteOnceWithFSType" {
		t.Errorf("the default policy is %q", policy)
	}
	if !slices.Contains(args, "--default-fstype=foci") {
		t.Error("new volumes have no type, so the kubelet would not apply fsGroup to a ReadWriteOnce volume")
	}
	// helm upgrade --reuse-values keeps the value File, which was the default up to release 0.8.0.
	text, err := exec.Command("helm", "template", chartDir, "--set=fsGroupPolicy=File,staticFileSystems={home}").CombinedOutput()
	if err == nil || !bytes.Contains(text, []byte("--set fsGroupPolicy=ReadWriteOnceWithFSType")) {
		t.Errorf("the policy File with an existing file system gives %v and %.200q", err, text)
	}
}

// checkPod checks the flags of the driver's containers, and returns their subcommands.
func checkPod(t *testing.T, m *manifest) (commands []string) {
	pod := &m.Spec.Template.Spec
	if m.Kind == "DaemonSet" && !pod.HostPID {
		t.Errorf("%s cannot see the processes of the containers", m.Metadata.Name)
	}
	secrets := map[string]bool{}
	for _, v := range pod.Volumes {
		secrets[v.Name] = v.Secret != nil
	}
	for _, c := range pod.Containers {
		if c.Resources.Requests["memory"] == "" || !strings.HasSuffix(pod.Priority, "-critical") {
			t.Errorf("the container %s of %s would be evicted early", c.Name, m.Metadata.Name)
		}
		for _, mount := range c.Mounts {
			if secrets[mount.Name] && c.Args[0] != "controller" {
				t.Errorf("the container %s of %s has a secret", c.Name, m.Metadata.Name)
			}
		}
		if !strings.HasPrefix(c.Image, "foci-csi:") {
			continue
		}
		command, flags, err := newRoot().Find(c.Args)
		must(t, err)
		must(t, errors.Join(command.ParseFlags(flags), command.ValidateFlagGroups(), command.ValidateArgs(command.Flags().Args())))
		commands = append(commands, command.Name())
		if command.Name() == "mounter" && (m.Spec.UpdateStrategy.Type != "OnDelete" || len(pod.Containers) != 1) {
			t.Error("an upgrade of the chart would restart the mount service")
		}
	}
	return commands
}
