package deploy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// store is a release of the storage chart under real kubelets.
type store struct {
	chartRelease
	k *kubernetes
}

// newStore creates a namespace that enforces the given level of the Pod Security Standards.
func (k *kubernetes) newStore(namespace, level string) *store {
	k.mustKubectl("create", "namespace", namespace)
	k.mustKubectl("label", "namespace", namespace, "pod-security.kubernetes.io/enforce="+level)
	return &store{chartRelease{k.controlPlane, k.t, namespace}, k}
}

// helm runs a Helm command in the release's namespace.
func (s *store) helm(args ...string) {
	s.t.Helper()
	check(s.t, s.tryHelm(args...))
}

func (s *store) tryHelm(args ...string) error {
	_, err := helm(s.t, s.dir, append(args, "-n", s.namespace, "--timeout", (2*patience).String())...)
	return err
}

// pinPods reserves a volume for each pod, so that pod i runs on the machine with the number machines[i]. A pod that
// has a volume moves only when its claim is deleted.
func (s *store) pinPods(machines ...int) {
	for i, n := range machines {
		s.pinPod(i, n)
	}
}

// pinPod reserves a volume for pod i on machine n.
func (s *store) pinPod(i, n int) {
	claim := object{"namespace": s.namespace, "name": fmt.Sprint("data-foci-", i)}
	s.must(s.t, "PATCH", fmt.Sprintf("/api/v1/persistentvolumes/machine-%d-%d", n, i), object{"spec": object{"claimRef": claim}})
}

// install installs a chart, and waits until its pods are ready.
func (s *store) install(chart string, im image, values string) {
	s.t.Helper()
	s.helm("install", "foci", chart, "--wait", "--set=image="+im.name, "-f", valuesFile(s.t, values))
}

func (s *store) kubectl(args ...string) (string, error) {
	return s.k.kubectl(append([]string{"-n", s.namespace}, args...)...)
}

func (s *store) mustKubectl(args ...string) string {
	s.t.Helper()
	out, err := s.kubectl(args...)
	check(s.t, err)
	return out
}

// fociIn returns the foci command of a pod.
func (s *store) fociIn(pod string) fociCommand {
	return func(args ...string) (string, error) {
		return s.kubectl(append([]string{"exec", pod, "--", "foci"}, args...)...)
	}
}

// exec runs a foci command in a pod.
func (s *store) exec(pod string, args ...string) string {
	s.t.Helper()
	out, err := s.fociIn(pod)(args...)
	check(s.t, err)
	return out
}

// pod returns the manifest of a pod, or nil while there is no such pod.
func (s *store) pod(name string) object {
	manifest, _ := s.call("GET", s.path("pods/"+name), nil) // The callers wait for the state that they expect.
	return manifest
}

func (s *store) uidOf(pod string) string { return text(s.pod(pod), "metadata", "uid") }

func (s *store) ipOf(pod string) string { return text(s.pod(pod), "status", "podIP") }

func (s *store) machineOf(pod string) *machine {
	s.t.Helper()
	return s.k.machine(text(s.pod(pod), "spec", "nodeName"))
}

// evict does what kubectl drain does with a pod. The status 429 means that the disruption budget refuses the eviction.
func (s *store) evict(pod, query string) error {
	_, err := s.call("POST", s.path("pods/"+pod+"/eviction"+query), object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": pod}})
	return err
}

// delete deletes resources, such as pods/foci-0, and waits until each is gone or has been replaced. The wait of kubectl
// 1.34 can miss a replacement of the same name, and then never ends.
func (s *store) delete(resources []string, flags ...string) {
	s.t.Helper()
	uids := map[string]string{}
	for _, resource := range resources {
		uids[resource] = text(s.must(s.t, "GET", s.path(resource), nil), "metadata", "uid")
	}
	s.mustKubectl(slices.Concat([]string{"delete", "--wait=false"}, flags, resources)...)
	for _, resource := range resources {
		until(s.t, resource+" is deleted", func() error {
			out, err := s.kubectl("get", resource, "--ignore-not-found", "-o", "jsonpath={.metadata.uid}")
			if out == uids[resource] {
				return errors.New("it still exists")
			}
			return err
		})
	}
}

// awaitReplaced waits until the pod with the given UID has been replaced by a pod of the same name.
func (s *store) awaitReplaced(pod, uid string) {
	s.t.Helper()
	until(s.t, pod+" is replaced", func() error {
		if now := s.uidOf(pod); now == "" || now == uid {
			return errors.New("there is no new pod")
		}
		return nil
	})
}

// allReady checks the pods themselves, because the status of the StatefulSet lags behind a deletion.
func (s *store) allReady(pods []string) error {
	for _, pod := range pods {
		if !hasCondition(s.pod(pod), "Ready") {
			return errors.New(pod + " is not ready")
		}
	}
	return nil
}

// awaitLine waits until a pod has logged a text.
func (s *store) awaitLine(pod, want string) {
	s.t.Helper()
	until(s.t, pod+" logs "+want, func() error {
		out, err := s.kubectl("logs", pod)
		return errors.Join(err, contains(out, want))
	})
}

// serviceAddr returns the cluster address of the Service foci-s3 or foci-console.
func (s *store) serviceAddr(name string) string {
	spec := at(s.must(s.t, "GET", s.path("services/"+name), nil), "spec")
	return fmt.Sprint(text(spec, "clusterIP"), ":", at(spec, "ports", 0, "port"))
}

// awaitEndpoints waits until the Service foci-s3 sends its requests to exactly the given pods.
func (s *store) awaitEndpoints(pods ...string) {
	s.t.Helper()
	path := "/apis/discovery.k8s.io/v1/namespaces/" + s.namespace + "/endpointslices?labelSelector=kubernetes.io/service-name=foci-s3"
	until(s.t, "the Service uses the pods "+strings.Join(pods, ", "), func() error {
		var got []string
		for _, slice := range list(s.must(s.t, "GET", path, nil), "items") {
			for _, e := range list(slice, "endpoints") {
				if at(e, "conditions", "ready") == true {
					got = append(got, text(e, "targetRef", "name"))
				}
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, pods) {
			return fmt.Errorf("the Service uses %v", got)
		}
		return nil
	})
}

// awaitHealthy waits until all pods are ready and in the layout, no data moves, and doctor finds no problem.
func (s *store) awaitHealthy() {
	s.t.Helper()
	s.awaitRollout()
	replicas := at(s.must(s.t, "GET", s.setPath(), nil), "spec", "replicas")
	until(s.t, "the cluster is healthy", func() error {
		l, err := settledLayout(s.fociIn("foci-0"))
		if err != nil {
			return err
		}
		if float64(len(l.Nodes)) != replicas {
			return fmt.Errorf("the layout has %d nodes, want %v", len(l.Nodes), replicas)
		}
		_, err = s.fociIn("foci-0")("doctor")
		return err
	})
}
