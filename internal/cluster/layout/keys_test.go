package layout

import (
	"slices"
	"testing"

	"github.com/foci-store/foci/internal/base/keyring"
)

func newDataKey(t *testing.T, m *keyring.Masters) keyring.DataKey {
	t.Helper()
	d, err := m.NewDataKey(m.List()[0])
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// encrypting returns a layout whose bucket "secret" has a default encryption.
func encrypting(t *testing.T) *Layout {
	t.Helper()
	l := must(t)(made(t, plan(3, 3)).EditKeys().PutKeys([]keyring.DataKey{newDataKey(t, keyring.Generate(keyring.Default))}))
	return must(t)(l.EditBuckets().SetBucket(&BucketChange{Name: "secret", Encryption: new(keyring.Default)}))
}

func TestDefaultEncryptionMakesOlderEpochsStale(t *testing.T) {
	set := encrypting(t)
	cleared := must(t)(set.EditBuckets().SetBucket(&BucketChange{Name: "secret", Encryption: new("")}))
	removed := must(t)(set.EditBuckets().RemoveBucket("secret"))
	for l, want := range map[*Layout]string{set: keyring.Default, cleared: "", removed: ""} {
		got := snapshot(t, l).EncryptionOf("secret")
		if last := l.Recent[len(l.Recent)-1]; got != want || last.Epoch != l.Epoch || len(l.DataKeys) != 1 {
			t.Errorf("default %q, want %q; last switch at epoch %d of %d; %d data keys", got, want, last.Epoch, l.Epoch, len(l.DataKeys))
		}
	}
}

func TestInvalidDataKeys(t *testing.T) {
	second := newDataKey(t, keyring.Generate(keyring.Default))
	for name, damage := range map[string]func(*Layout){
		"default without a key": func(l *Layout) { l.DataKeys = nil },
		"two current keys":      func(l *Layout) { l.DataKeys = append(l.DataKeys, second) },
		"no current key":        func(l *Layout) { l.DataKeys[0].Retired = true },
		"truncated":             func(l *Layout) { l.DataKeys[0].Wrapped = nil },
		"same ID": func(l *Layout) {
			l.DataKeys = slices.Repeat(l.DataKeys, 2)
			l.DataKeys[1].Retired = true
		},
	} {
		l := encrypting(t)
		if damage(l); l.Validate() == nil {
			t.Errorf("%s: the layout is valid", name)
		}
	}
}

// A recovery from the layout before a rotation must keep both data keys readable with only the new master key.
func TestKeysOfADiscardedRotation(t *testing.T) {
	old, next := keyring.Generate(keyring.Default), keyring.Generate(keyring.Default)
	first := newDataKey(t, old)
	before := must(t)(made(t, plan(3, 3)).EditKeys().PutKeys([]keyring.DataKey{first}))
	rewrapped, err := next.Join(old).Rewrap(first, next.List()[0].Fingerprint)
	if err != nil {
		t.Fatal(err)
	}
	rewrapped.Retired = true
	after := must(t)(before.EditKeys().PutKeys([]keyring.DataKey{rewrapped, newDataKey(t, next)}))
	merged := before.EditKeys().WithKeysOf(after, next.List())
	if err := keyring.NewRing(next, merged.DataKeys...).Check(); err != nil || len(merged.DataKeys) != 2 || merged.Validate() != nil {
		t.Errorf("%d data keys: %v, %v", len(merged.DataKeys), err, merged.Validate())
	}
}
