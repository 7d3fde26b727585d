package recoverykey

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/transport/auth"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func wantKind(t *testing.T, what string, err error, want foci.Kind) {
	t.Helper()
	if err == nil || foci.KindOf(err) != want {
		t.Errorf("%s: got %v, want the kind %v", what, err, want)
	}
}

var clusterKeys = []auth.Key{{1}}

func TestParse(t *testing.T) {
	k := must(Generate())
	line := k.identities[0].String()
	for _, text := range []string{string(k.Text()), strings.ToLower(line), "\r\n" + line[:30] + " " + line[30:] + " # on paper\r\n"} {
		if got, err := Parse([]byte(text)); err != nil || got.Recipient() != k.Recipient() {
			t.Errorf("a valid file gives %v", err)
		}
	}
	for _, text := range []string{"", "# a comment", line[:len(line)-1], line[1:], k.Recipient(), string(auth.Key{1}.Text())} {
		_, err := Parse([]byte(text))
		if err == nil || strings.Contains(err.Error(), line[20:40]) {
			t.Errorf("an invalid file gives %v", err)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(must(Generate()).Text())
	f.Fuzz(func(t *testing.T, text []byte) {
		k, err := Parse(text)
		if err == nil && must(Parse(k.Text())).Recipient() != k.Recipient() {
			t.Error("the key changes when it is written and read")
		}
	})
}

func TestOnlyTheClusterKeySetsTheRecoveryKey(t *testing.T) {
	first, second, thief := must(Generate()), must(Generate()), must(Generate())
	toFirst := NewChange(nil, first, nil).Seal(clusterKeys[0])
	replaced := must(Apply(nil, clusterKeys, toFirst))
	r := must(Apply(replaced, clusterKeys, NewChange(replaced, second, nil).Seal(clusterKeys[0])))

	_, err := Apply(r, clusterKeys, NewChange(r, thief, nil).Seal(auth.Key{2}))
	wantKind(t, "a change under another key", err, foci.Denied)
	_, err = Apply(r, clusterKeys, replaced.Copies[0])
	wantKind(t, "an old layout's copy as a change", err, foci.Denied)
	_, err = Apply(r, clusterKeys, toFirst)
	wantKind(t, "a repeated old change", err, foci.PreconditionFailed)
	for _, copies := range []layout.RecoveryCopies{r.Copies, thief.Initial([]auth.Key{{2}}).Copies} {
		_, err = Open(&layout.Recovery{Recipient: thief.Recipient(), Confirmed: true, Copies: copies}, clusterKeys)
		wantKind(t, "a forged layout", err, foci.NotReady)
	}
}

func TestSecretsFollowTheClusterKey(t *testing.T) {
	r, previous := must(Generate()).Initial(clusterKeys), clusterKeys[0]
	for i := range byte(2 * layout.MaxRecoveryCopies) {
		next := auth.Key{2, i}
		r = Extend(r, []auth.Key{next}, []auth.Key{previous})
		if _, err := Open(r, []auth.Key{next}); err != nil || len(r.Copies) > layout.MaxRecoveryCopies {
			t.Fatalf("after rotation %d: %d copies, %v", i, len(r.Copies), err)
		}
		if Extend(r, []auth.Key{previous}, nil) != r {
			t.Fatal("a node that is one step behind changes the layout again")
		}
		previous = next
	}
}

func TestInheritKeepsAConfirmedKey(t *testing.T) {
	own, old := must(Generate()), must(Generate())
	header := must(Open(old.Initial(clusterKeys), clusterKeys)).NewHeader("repo")
	unconfirmed := own.Initial(clusterKeys)
	confirmed := must(Confirm(unconfirmed, clusterKeys, own.Ending()))
	for from, want := range map[*layout.Recovery]*Key{unconfirmed: old, confirmed: own} {
		c := NewChange(from, old, nil)
		c.Inherit, c.Confirmed = true, true
		r := must(Apply(from, clusterKeys, c.Seal(clusterKeys[0])))
		if r.Recipient != want.Recipient() || !r.Confirmed || must(Open(r, clusterKeys)).KeyOf(header) == nil {
			t.Errorf("a cluster whose key is confirmed (%t) has the wrong key, or cannot open the old repository", from.Confirmed)
		}
	}
}

func TestPublicHalfCannotForgeABundle(t *testing.T) {
	k := must(Generate())
	secrets := must(Open(k.Initial(clusterKeys), clusterKeys))
	header := secrets.NewHeader("repo")
	if bytes.Equal(k.KeyOf(header), k.KeyOf(secrets.NewHeader("other"))) {
		t.Error("two repositories have the same key")
	}
	sealed := must(secrets.Seal(k.KeyOf(header), clusterKeys, keyring.Generate("default"), nil, time.Now()))
	b, err := k.Unseal(sealed.Age)
	if err != nil || !header.Matches(b.RepositoryKey) || b.ClusterKey != string(clusterKeys[0].Text()) {
		t.Fatalf("the bundle is wrong: %v", err)
	}
	// The file needs nothing but age.
	plain := must(io.ReadAll(must(age.Decrypt(bytes.NewReader(sealed.Age), must(age.ParseIdentities(bytes.NewReader(k.Text())))...))))
	if !json.Valid(plain) {
		t.Error("age's own reader returns no JSON")
	}

	forger := Secrets{Recipient: k.Recipient(), All: [][]byte{b.RepositoryKey}}
	forged := forger.NewHeader("repo")
	_, err = k.Unseal(must(forger.Seal(forger.KeyOf(forged), []auth.Key{{2}}, nil, nil, time.Now())).Age)
	wantKind(t, "a bundle from the holder of the public half and the repository's key", err, foci.Corrupt)
	if k.KeyOf(forged) != nil || secrets.KeyOf(forged) != nil {
		t.Error("a forged header is accepted")
	}
}

func TestNewKeysArePostQuantum(t *testing.T) {
	if _, err := age.ParsePostQuantumRecipients(strings.NewReader(must(Generate()).Recipient())); err != nil {
		t.Error(err)
	}
}

func TestKeysOfAgeKeygenSealAndUnseal(t *testing.T) {
	hybrid := must(age.GenerateHybridIdentity())
	//lint:ignore SA1019 Release 0.9.0 has created such keys.
	classic := must(age.GenerateX25519Identity())
	for identity, recipient := range map[string]string{hybrid.String(): hybrid.Recipient().String(), classic.String(): classic.Recipient().String()} {
		k, err := Parse([]byte("# created: 2030-01-02T03:04:05Z\n# public key: " + recipient + "\n" + identity + "\n"))
		if err != nil || k.Recipient() != recipient {
			t.Fatalf("the key %.20s is not accepted: %v", recipient, err)
		}
		secrets := must(Open(k.Initial(clusterKeys), clusterKeys))
		sealed := must(secrets.Seal(k.KeyOf(secrets.NewHeader("repo")), clusterKeys, keyring.Generate("default"), nil, time.Now()))
		if _, err := k.Unseal(sealed.Age); err != nil {
			t.Errorf("the key %.20s: %v", recipient, err)
		}
	}
}
