package iam

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func denyOn(element, resource string) []byte {
	return fmt.Appendf(nil, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::photos/*"},`+
		`{"Effect":"Deny","Principal":{"AWS":"anna"},"Action":"s3:GetObject",%q:%q}]}`, element, resourcePrefix+resource)
}

func decideCopy(c *Copy, user, key string) Decision {
	if c.Policy() == nil {
		return NoMatch
	}
	return LoadPolicy(c.To, c.Policy(), Dialect).Decide(request(user, "s3:GetObject", c.To+"/"+key))
}

func TestCopyKeepsDenies(t *testing.T) {
	for _, c := range []struct {
		element, resource string
		copy              Copy
		denied, allowed   string
	}{
		{"Resource", "photos/secret/*", Copy{}, "secret/a", "open/a"},
		{"Resource", "photos*", Copy{}, "a", ""},
		{"NotResource", "photos/open/*", Copy{}, "secret/a", "open/a"},
		{"NotResource", "photos/open/*", Copy{Prefix: "secret/", NewPrefix: "open/"}, "open/a", ""},
		{"Resource", "photos/2026/secret/*", Copy{Prefix: "2026/", NewPrefix: "old/"}, "old/secret/a", "old/a"},
		{"Resource", "photos/secret/*", Copy{Prefix: "secret/2026/", NewPrefix: "${x}*/"}, "${x}*/a", "a"},
		{"Resource", "photos/secret/*", Copy{Prefix: "open/", NewPrefix: "secret/"}, "", "secret/a"},
		{"Resource", "photos/*.key", Copy{Prefix: "a.key", IsKey: true, NewPrefix: "b"}, "b", "c"},
		{"Resource", "photos/*.key", Copy{Prefix: "a.txt", IsKey: true, NewPrefix: "b"}, "", "b"},
		{"Resource", "photos/*.key", Copy{Prefix: "a/", NewPrefix: "b/"}, "b/x.key", "b/x.txt"},
	} {
		c.copy.From, c.copy.To = "photos", "copy"
		c.copy.AddBucketPolicy(denyOn(c.element, c.resource))
		if c.denied != "" && (decideCopy(&c.copy, "anna", c.denied) != Denied || decideCopy(&c.copy, "ben", c.denied) != NoMatch) ||
			c.allowed != "" && decideCopy(&c.copy, "anna", c.allowed) != NoMatch {
			t.Errorf("%s %s: want %q denied and %q not denied by %s", c.element, c.resource, c.denied, c.allowed, c.copy.Policy())
		}
		if text := c.copy.Policy(); text != nil && LoadPolicy("copy", text, Dialect).Degraded() {
			t.Errorf("%s is not valid", text)
		}
	}
}

func TestCopyKeepsIdentityDenies(t *testing.T) {
	for resource, isNeeded := range map[string]bool{"photos/*": true, "pho*": true, "*": false, "*/*": false, "videos/*": false} {
		c := Copy{From: "photos", To: "copy"}
		text := fmt.Appendf(nil, `{"Statement":{"Effect":"Deny","Action":"s3:GetObject","Resource":%q}}`, resourcePrefix+resource)
		c.AddIdentityPolicy(text, []string{"anna"})
		if (decideCopy(&c, "anna", "a") == Denied) != isNeeded || decideCopy(&c, "ben", "a") != NoMatch {
			t.Errorf("%s gives %s", resource, c.Policy())
		}
	}
}

func TestDropsReadDenyOf(t *testing.T) {
	load := func(resource string) *Policy { return LoadPolicy("photos", denyOn("Resource", resource), Dialect) }
	for resource, drops := range map[string]bool{"photos/*": false, "photos/a/*": false, "photos/a/b": false, "photos/b/*": true} {
		if got := load(resource).DropsReadDenyOf(load("photos/a/b")); got != drops {
			t.Errorf("%s: got %v", resource, got)
		}
	}
}

// Neither function allows anything, or lifts a denial.
func FuzzDenies(f *testing.F) {
	f.Add(denyOn("Resource", "photos/a*"), "a/", "b/", "x")
	f.Add(denyOn("NotResource", "photos/a*"), "", "", "x")
	f.Add(denyOn("Resource", "photos/*.key"), "a/", "b", ".key")
	f.Add([]byte(`{"Statement":[1]}`), "", "", "x")
	f.Fuzz(func(t *testing.T, text []byte, prefix, newPrefix, rest string) {
		if !json.Valid(fmt.Appendf(nil, "%q", prefix+newPrefix+rest)) || strings.Contains(string(text), "${") {
			return
		}
		r := get("anna", prefix+rest)
		isDenied := LoadPolicy("photos", text, Dialect).Decide(r) == Denied
		if denies, _ := WithoutAllows(text); denies != nil {
			if d := LoadPolicy("photos", denies, Dialect).Decide(r); d == Allowed || isDenied != (d == Denied) {
				t.Errorf("%s decides %v", denies, d)
			}
		} else if isDenied && text != nil {
			t.Error("no statement remains")
		}
		c := Copy{From: "photos", To: "copy", Prefix: prefix, NewPrefix: newPrefix}
		c.AddBucketPolicy(text)
		if newPrefix != "" {
			prefix = newPrefix
		}
		if d := decideCopy(&c, "anna", prefix+rest); prefix+rest != "" && (d == Allowed || isDenied && d != Denied) {
			t.Errorf("%s decides %v", c.Policy(), d)
		}
	})
}
