package importer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/s3store"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// This file copies a bucket's public access block and its policy, which must be in force before the first object arrives.

const (
	policySetting = "policy"
	// sourcePolicy is the entry of [history.Settings] that has the converted text of the source's policy at the last run.
	sourcePolicy = "source policy"
	// removedPolicy is the value of that entry after the source has removed its policy.
	removedPolicy = "{}"
	// blockSetting names the public access block in a [history].
	blockSetting = "public access block"
)

// restrictions returns the records with which a new bucket begins: the source's Deny statements and public access block, and
// a history that lets the import replace them. It skips a setting that it cannot use, because [bucket.copyAccess] reports that.
func (b *bucket) restrictions(ctx context.Context) (all []client.BucketRecord) {
	hashes := map[string]string{}
	if text, _ := b.source.setting(ctx, b.from, "policy", ""); text != nil {
		rules := policyRules{from: b.from, to: b.to, isMinIO: b.isFromMinIO(), ownerOf: func(account string) owner {
			o, _ := b.ownerOf(ctx, account)
			return o
		}}
		text, _ = convertPolicy(text, rules, func(Kind, string, ...any) {})
		if denies, _ := iam.WithoutAllows(text); denies != nil {
			r := catalog.Policy.NewRecord(b.to, denies)
			if b.source.isFoci.Load() { // See [bucket.storePolicy].
				ranks, _ := iam.LoadPolicy(b.to, denies, iam.Dialect).Rank(nil, false)
				r.Meta = iam.Author{Ranks: ranks}.Meta(iam.Dialect)
			}
			all, hashes[policySetting] = append(all, r), settingHash(string(denies))
		}
	}
	text, _ := b.source.setting(ctx, b.from, "publicAccessBlock", "PublicAccessBlockConfiguration")
	if _, err := catalog.PublicAccessBlock.Parse(b.to, text); text != nil && err == nil {
		all, hashes[blockSetting] = append(all, catalog.PublicAccessBlock.NewRecord(b.to, text)), settingHash(string(text))
	}
	if all == nil {
		return nil
	}
	text, _ = json.Marshal(histories{b.sourceName(): {Settings: hashes}}) // The type always encodes.
	return append(all, client.BucketRecord{Kind: reserved.Import, Data: text})
}

// copyAccess copies the public access block and the policy. It fails if the objects could lack the protection of a Deny.
func (b *bucket) copyAccess(ctx context.Context) error {
	text, err := b.source.setting(ctx, b.from, "policy", "") // A successful response also shows which store the source is.
	rules := policyRules{from: b.from, to: b.to, isMinIO: b.isFromMinIO(), noPublicGrants: b.copyBlock(ctx)}
	// Some stores deny the calls that they do not implement. AWS does not, and neither does a store that has shown a policy.
	if errors.Is(err, errDenied) && !b.source.isAWS() && b.history.Settings[policySetting]+b.history.Settings[sourcePolicy] == "" {
		b.reportf(Omitted, "the policy, if the bucket has any: %v", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read the policy, which may restrict access to the objects: %w", err)
	}
	if b.history.Shared {
		rules.noGrants = "it would also apply to the objects that bucket " + b.to + " had before the import"
	}
	var outage error
	rules.ownerOf = func(account string) owner {
		o, err := b.ownerOf(ctx, account)
		outage = cmp.Or(outage, err)
		return o
	}
	if text != nil {
		text, err = convertPolicy(text, rules, b.reportf)
	}
	if outage != nil {
		return fmt.Errorf("cannot find out which account owns the bucket: %w", outage)
	}
	if err != nil {
		return fmt.Errorf("cannot convert the policy, which may restrict access to the objects; correct or shorten it at the source: %s", s3err.Message(err))
	}
	if text != nil {
		if rules.isMinIO {
			b.reportf(Access, "Foci also applies the bucket policy to signed requests, and MinIO only to anonymous ones")
		}
		for _, warning := range iam.BucketPolicyWarnings(b.to, text) {
			b.reportf(Note, "the policy: %v", warning)
		}
	}
	if err := b.storePolicy(ctx, text); err != nil {
		return fmt.Errorf("cannot store the policy: %w", err)
	}
	return nil
}

// storePolicy gives the bucket the source's policy, or removes the policy if text is nil. A policy that was set or changed in
// Foci only gets the source's new restrictions.
func (b *bucket) storePolicy(ctx context.Context, text []byte) error {
	have, info, err := b.catalog.ReadWithInfo(ctx, b.to, catalog.Policy)
	if err != nil {
		return err
	}
	hashes := map[string]string{policySetting: settingHash(string(text)), sourcePolicy: string(text)}
	next := text
	if !bytes.Equal(have, text) && !b.follows(policySetting, string(have), string(text)) {
		hashes[policySetting] = b.history.Settings[policySetting]
		if text == nil && hashes[policySetting] != "" {
			hashes[sourcePolicy] = removedPolicy
		}
		if next, err = b.merge(have, text); err != nil {
			return err
		}
	}
	switch {
	case b.DryRun, bytes.Equal(have, next):
	case next == nil:
		err = b.catalog.RemoveIf(ctx, b.to, catalog.Policy, info.Version)
	case b.source.isFoci.Load(): // S3 does not show which statements a writer has added at the source.
		err = b.catalog.StoreUnreviewedPolicy(ctx, b.to, next, info.Version)
	default:
		err = b.catalog.StoreIf(ctx, b.to, catalog.Policy, next, info.Version)
	}
	if err != nil {
		return err
	}
	return b.rememberHashes(ctx, hashes)
}

// formerPolicy returns the source's policy at the last run. Release 0.9.0 has stored only a hash. If the source has changed
// since such a run, any grant to everybody in Foci may be a grant that the source has revoked.
func (b *bucket) formerPolicy(inFoci, atSource []byte) []byte {
	switch text, hash := b.history.Settings[sourcePolicy], b.history.Settings[policySetting]; {
	case text != "":
		return []byte(text)
	case hash == "":
		return nil
	case hash == settingHash(string(atSource)):
		return atSource
	}
	return grantsToEverybody(b.to, inFoci)
}

func (b *bucket) merge(inFoci, atSource []byte) ([]byte, error) {
	merged, removed, err := mergePolicies(b.to, inFoci, atSource, b.formerPolicy(inFoci, atSource))
	if err == nil && bytes.Equal(merged, inFoci) {
		return inFoci, nil
	}
	if err == nil && merged != nil {
		_, err = iam.ParsePolicy(b.to, merged)
	}
	if err != nil {
		return nil, fmt.Errorf("the source's restrictions cannot be added to the policy in Foci (%s); change that policy, or use --overwrite", s3err.Message(err))
	}
	b.reportf(Access, "the policy in Foci gets the source's new Deny statements, and loses the grants that the source has revoked")
	for _, text := range removed {
		b.reportf(Access, "the policy in Foci loses this statement, which you can put back with PutBucketPolicy: %s", text)
	}
	return merged, nil
}

// copyBlock gives the bucket the restrictions of its own public access block and of its account's block. The result is empty,
// or says why the policy must not be public.
func (b *bucket) copyBlock(ctx context.Context) string {
	const mayForbid = "a public access block may forbid that"
	text, isKnown := b.readDocument(ctx, "the public access block", "publicAccessBlock", "PublicAccessBlockConfiguration")
	var own iam.PublicAccessBlock
	var err error
	if text != nil {
		if own, err = s3xml.ReadPublicAccessBlock(bytes.NewReader(text)); err != nil {
			b.reportf(Omitted, "the public access block: %s", s3err.Message(err))
			text, isKnown = nil, false
		}
	}
	inFoci, err := b.catalog.PublicAccessBlock(ctx, b.to)
	if err != nil {
		b.reportf(Failed, "cannot read the public access block in Foci: %v", err)
		return mayForbid
	}
	ofAccount, unknown := b.accountBlock(ctx)
	block := unionOf(own, ofAccount)
	isComplete := isKnown && unknown == nil
	if !isComplete { // An earlier run may have copied restrictions that this run cannot see.
		block = unionOf(block, inFoci)
	}
	if block != own {
		text, _ = xml.Marshal(s3xml.PublicAccessBlock{PublicAccessBlock: block}) // The type has only booleans.
	}
	if isComplete || block != inFoci {
		b.storeDocument(ctx, blockSetting, catalog.PublicAccessBlock, text)
	}
	if !b.DryRun { // A block that was set in Foci may remain.
		inFoci, err = b.catalog.PublicAccessBlock(ctx, b.to)
	}
	switch {
	case err != nil, !isKnown, inFoci.BlockPublicPolicy, block.BlockPublicPolicy, block.RestrictPublicBuckets:
		return mayForbid
	case unknown != nil:
		return fmt.Sprintf("the account's public access block, which the permission s3:GetAccountPublicAccessBlock reveals, is unknown (%v)", unknown)
	}
	return ""
}

func unionOf(a, b iam.PublicAccessBlock) iam.PublicAccessBlock {
	return iam.PublicAccessBlock{
		BlockPublicAcls: a.BlockPublicAcls || b.BlockPublicAcls, IgnorePublicAcls: a.IgnorePublicAcls || b.IgnorePublicAcls,
		BlockPublicPolicy: a.BlockPublicPolicy || b.BlockPublicPolicy, RestrictPublicBuckets: a.RestrictPublicBuckets || b.RestrictPublicBuckets,
	}
}

// accountBlock returns the public access block of the account that owns the bucket. Only AWS has such a block.
func (b *bucket) accountBlock(ctx context.Context) (block iam.PublicAccessBlock, err error) {
	if !b.source.isAWS() {
		return block, nil
	}
	if b.account == nil { // One request is enough for all buckets, and an unreachable service delays only one bucket.
		b.account = readAccount(ctx, b.source.store, b.from)
	}
	if b.account.err != nil {
		return block, b.account.err
	}
	if o, err := b.ownerOf(ctx, b.account.id); o != sameOwner {
		return block, cmp.Or(err, errors.New("the bucket does not belong to the account of the key pair"))
	}
	return b.account.block, nil
}

// awsAccount is the AWS account of the destination's key pair.
type awsAccount struct {
	id    string
	block iam.PublicAccessBlock
	err   error // err is set if the other fields could not be read.
}

func readAccount(ctx context.Context, store *s3store.Store, bucket string) *awsAccount {
	a := new(awsAccount)
	var text []byte
	if a.id, a.err = store.AWSAccount(ctx, bucket); a.err == nil {
		text, a.err = store.AWSAccountBlock(ctx, bucket, a.id)
	}
	if a.err == nil && text != nil {
		a.block, a.err = s3xml.ReadPublicAccessBlock(bytes.NewReader(text))
	}
	return a
}

// ownerOf asks the source whether an account owns the bucket. It fails only in an outage.
//
// No call of S3 names the account, but a store refuses a request that expects the wrong owner. A store that ignores the
// expectation accepts every account, so ownerOf also tries an account that cannot be the owner as well.
func (b *bucket) ownerOf(ctx context.Context, account string) (owner, error) {
	if o, ok := b.owners[account]; ok {
		return o, nil
	}
	wrong := "999999999999"
	if account == wrong {
		wrong = "999999999998"
	}
	o := unknownOwner
	accepts, err := b.acceptsOwner(ctx, account)
	switch {
	case accepts:
		if accepts, err = b.acceptsOwner(ctx, wrong); !accepts {
			o = sameOwner
		}
	case b.source.isAWS(): // Another store may refuse every expected owner, or expect another form of ID.
		o = otherOwner
	}
	if err != nil {
		return unknownOwner, err
	}
	b.owners[account] = o
	return o, nil
}

// acceptsOwner repeats a request that the source has already accepted, with an expected owner.
func (b *bucket) acceptsOwner(ctx context.Context, account string) (bool, error) {
	query := url.Values{"list-type": {"2"}, "max-keys": {"1"}, "prefix": {b.Prefix}}
	res, err := b.source.store.Fetch(ctx, http.MethodGet, b.from, "", query, http.Header{"X-Amz-Expected-Bucket-Owner": {account}})
	switch s3store.Classify(err) {
	case s3store.OK:
		return true, res.Body.Close()
	case s3store.Refused, s3store.Unsupported:
		return false, nil
	}
	return false, err
}
