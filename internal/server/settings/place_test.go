package settings

import (
	"strings"
	"testing"
)

func TestDefaultMachine(t *testing.T) {
	one, other := []byte("boot 1"), []byte("boot 2")
	if defaultMachine("localhost", one, false) == defaultMachine("localhost", other, false) {
		t.Error("two machines with one host name count as one machine")
	}
	if defaultMachine("web", one, true) != defaultMachine("db", one, true) {
		t.Error("two containers on one kernel count as two machines")
	}
	for _, hostname := range []string{"", "db", "a b", strings.Repeat("x", maxPlace)} {
		if name := defaultMachine(hostname, one, false); name == "" || CheckPlace("machine", name) != nil {
			t.Errorf("the host name %q gives the invalid name %q", hostname, name)
		}
	}
}

func TestInvalidPlace(t *testing.T) {
	for _, c := range []Node{{Machine: "a\x1b[2J"}, {Zone: strings.Repeat("z", maxPlace+1)}} {
		if err := c.Complete(); err == nil || !strings.Contains(err.Error(), "letters, digits") {
			t.Errorf("%+v: the error is %v", c, err)
		}
	}
}
