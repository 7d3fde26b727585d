package account

import (
	"context"
	"crypto/hpke"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/reserved"
	"github.com/foci-store/foci/internal/s3/sigv4"
	"github.com/foci-store/foci/internal/s3/upload"
	"github.com/foci-store/foci/internal/transport/auth"
)

// gatewayKey is the record of the key pair that seals users' secrets. It is created with the first
// user.
type gatewayKey struct {
	Public  []byte `json:"public"`
	Private []byte `json:"private"` // sealed with the cluster key
}

var gatewayRecord = foci.Name{Bucket: upload.Reserved, Key: reserved.GatewayKey}

// Data that is sealed for one purpose cannot be opened for another, so a secret that is copied into
// another user's record is useless.
const gatewayPurpose = "foci s3 gateway key"

func purpose(name string) string { return "foci s3 secret " + name }

// gateway returns the public gateway key, with which secrets are sealed. It creates the gateway key
// pair if none exists.
func (u Users) gateway(ctx context.Context) ([]byte, error) {
	var k gatewayKey
	version, err := u.load(ctx, gatewayRecord, &k)
	if err != nil || !version.IsZero() {
		return k.Public, err
	}
	sealing, err := u.sealingKey(ctx)
	if err != nil {
		return nil, err
	}
	pair, err := auth.SealingKEM().GenerateKey()
	if err == nil {
		k, err = sealGateway(pair, sealing)
	}
	if err == nil {
		err = u.save(ctx, gatewayRecord, &k, version)
	}
	if foci.KindOf(err) == foci.PreconditionFailed { // another administrator created the key first
		return u.gateway(ctx)
	}
	return k.Public, err
}

// sealingKey asks the nodes for the public key that seals data which only the cluster key can open.
func (u Users) sealingKey(ctx context.Context) ([]byte, error) {
	for n := range u.Client().NodeStates(ctx) {
		if n.Node != nil && len(n.Node.SealingKey) > 0 {
			return n.Node.SealingKey, nil
		}
	}
	return nil, foci.Errorf(foci.Unreachable, "cannot encrypt the secret: no node has reported the key that encrypts the secrets of S3 users")
}

func sealGateway(pair hpke.PrivateKey, sealing []byte) (gatewayKey, error) {
	private, err := pair.Bytes()
	if err == nil {
		private, err = auth.Seal(sealing, gatewayPurpose, private)
	}
	return gatewayKey{pair.PublicKey().Bytes(), private}, err
}

// find returns the user with the given name, or nil if that user has never existed. A removed user has
// no secrets.
func (b *Directory) find(ctx context.Context, name string, now time.Time) (*Client, error) {
	user, _, err := b.users.read(ctx, name)
	if err != nil || user == nil {
		return nil, err
	}
	c := &Client{Name: user.Name, stored: true}
	if len(user.Secrets) == 0 {
		return c, nil
	}
	if c.Rights, err = rights.Parse(user.Rights); err != nil {
		return nil, err
	}
	b.mu.Lock()
	key := b.key
	b.mu.Unlock()
	if key == nil {
		if key, err = b.LoadGatewayKey(ctx, now); err != nil {
			return nil, err
		}
	}
	var secrets []string
	for _, s := range user.Secrets {
		text, err := auth.Unseal(key, purpose(name), s.Sealed)
		if err != nil {
			return nil, foci.Errorf(foci.Corrupt, "the secret of user %s cannot be decrypted: %w", name, err)
		}
		secrets = append(secrets, string(text))
	}
	c.Secrets = sigv4.NewSecrets(secrets...)
	return c, nil
}

// LoadGatewayKey returns the private gateway key, which decrypts users' secrets, or nil if no user
// was ever added. If the key is sealed with an older cluster key, LoadGatewayKey reseals it with
// the newest one. Servers call LoadGatewayKey periodically for that reason.
func (b *Directory) LoadGatewayKey(ctx context.Context, now time.Time) (hpke.PrivateKey, error) {
	var k gatewayKey
	version, err := b.users.load(ctx, gatewayRecord, &k)
	if err != nil || version.IsZero() {
		return nil, err
	}
	all, err := b.keys.SealingKeys(now)
	if err != nil {
		return nil, err
	}
	for i, sealing := range all {
		text, err := auth.Unseal(sealing, gatewayPurpose, k.Private)
		if err != nil {
			continue // Try the next cluster key.
		}
		pair, err := auth.SealingKEM().NewPrivateKey(text)
		if err == nil && i > 0 {
			if k, err = sealGateway(pair, all[0].PublicKey().Bytes()); err == nil {
				err = b.users.save(ctx, gatewayRecord, &k, version)
			}
		}
		if err != nil && foci.KindOf(err) != foci.PreconditionFailed { // another server resealed the key first
			return nil, err
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.key = pair
		return pair, nil
	}
	return nil, &foci.Error{
		Kind: foci.NotReady, Msg: "the secrets of S3 users are encrypted with a different cluster key",
		Fix: "put the old cluster key on the second line of cluster.key and keep it there for a few minutes",
	}
}
