package deploy

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/testing/testports"
)

// installation is the release foci in its own namespace.
type installation struct {
	*kubelet
	port int // port is the first of the ports for the mesh, the metrics, S3 and the console.
}

func newInstallation(t *testing.T, c *controlPlane, namespace, level string) *installation {
	c.createNamespace(t, namespace, level)
	port := testports.Reserve(t, 4)
	return &installation{startKubelet(t, c, namespace), port}
}

func (in *installation) s3Addr(ordinal int) string { return fmt.Sprint(podIP(ordinal), ":", in.port+2) }

func (in *installation) consoleAddr(ordinal int) string {
	return fmt.Sprint(podIP(ordinal), ":", in.port+3)
}

// flags returns Helm's flags for the namespace, the ports and some values. The stand-in for the kubelet runs no hook.
func (in *installation) flags(values string) []string {
	ports := fmt.Sprintf("--set=port=%d,metricsPort=%d,s3.port=%d,console.port=%d", in.port, in.port+1, in.port+2, in.port+3)
	return []string{"-n", in.namespace, "-f", valuesFile(in.t, values), ports, "--no-hooks"}
}

// helm runs a command such as install, and waits for its result.
func (in *installation) helm(command, chart, values string, flags ...string) {
	in.t.Helper()
	args := slices.Concat([]string{command, "foci", chart, noSchema, "--wait", "--timeout", patience.String()}, in.flags(values), flags)
	_, err := helm(in.t, in.controlPlane.dir, args...)
	check(in.t, err)
}

// sync applies the output of helm template, as Argo CD does.
func (in *installation) sync(values string) {
	in.t.Helper()
	for _, m := range render(in.t, chart, in.flags(values)...) {
		check(in.t, in.apply(in.t, in.namespace, m, false))
	}
}

// pod waits until the present pod with the given ordinal has started.
func (in *installation) pod(ordinal int) (p *pod) {
	in.t.Helper()
	name := fmt.Sprint("foci-", ordinal)
	until(in.t, name+" starts", func() error {
		manifest, err := in.call("GET", in.path("pods/"+name), nil)
		in.mu.Lock()
		defer in.mu.Unlock()
		if p = in.pods[name]; err == nil && (p == nil || p.uid != text(manifest, "metadata", "uid")) {
			err = errors.New("the pod has no process")
		}
		return err
	})
	return p
}

// exec does what kubectl exec does with a foci command.
func (in *installation) exec(ordinal int, args ...string) string {
	in.t.Helper()
	out, err := runFoci(in.pod(ordinal).env, args...)
	check(in.t, err)
	return out
}

// awaitLayout waits until no data moves, and the layout is as [layoutIs] describes it.
func awaitLayout(t *testing.T, env []string, want string) {
	t.Helper()
	until(t, "the layout is "+want, func() error {
		return layoutIs(func(args ...string) (string, error) { return runFoci(env, args...) }, want)
	})
}
