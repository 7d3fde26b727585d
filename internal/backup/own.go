package backup

import (
	"context"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/core/witness"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
)

// ownRecords returns the keys of the records that a new cluster may have in the reserved bucket. A restore keeps these records:
//
//   - the destinations, which the cluster needs to reach the backup, and the key that encrypts their secrets;
//   - the users that the configuration of a container or a pod declares, because every such cluster starts with a user;
//   - the records of console logouts, and the record with which a gateway claims the lifecycle run;
//   - the publishers of the buckets that an administrator has created to choose their placement, and the claims with which
//     such buckets were removed again;
//   - the witnesses of these records.
//
// ownRecords fails if a bucket was declared. That bucket has a new marker, so the restored jobs would conclude that their
// bucket had been removed.
func ownRecords(ctx context.Context, s *client.Session) (keys []string, err error) {
	for _, prefix := range append(reserved.Prefixes(reserved.Own), reserved.Publishing, reserved.RemovalClaims) {
		for item, err := range s.List(ctx, reserved.Bucket, client.ListOptions{Prefix: prefix, Removed: true}) {
			if err != nil {
				return nil, err
			}
			if bucket, ok := strings.CutPrefix(item.Key, reserved.Declared+reserved.Marker); ok {
				return nil, &foci.Error{
					Kind: foci.Invalid, Where: "bucket " + bucket, Msg: "the cluster is not empty, because the deployment has declared this bucket",
					Fix: "create a new cluster without FOCI_BUCKETS, or with the Helm value buckets empty, and declare the buckets after the restore",
				}
			}
			keys = append(keys, item.Key)
			if user, ok := strings.CutPrefix(item.Key, reserved.Declared+reserved.Users); ok {
				keys = append(keys, reserved.Users+user)
			}
		}
	}
	for _, key := range keys {
		if w, ok := witness.Of(foci.Name{Bucket: reserved.Bucket, Key: key}); ok {
			keys = append(keys, w.Key)
		}
	}
	return keys, nil
}

// ownIDs returns the IDs of the restore's marker, of its records in the bucket of jobs, and of the given keys in the
// reserved bucket.
func ownIDs(own []string) map[foci.ID]bool {
	ids := map[foci.ID]bool{markerID: true}
	for _, n := range []foci.Name{ancestorRecord, job.TrialRecord, backupplan.Repositories} {
		ids[foci.ObjectID(n)] = true
	}
	for _, key := range own {
		ids[foci.ObjectID(foci.Name{Bucket: reserved.Bucket, Key: key})] = true
	}
	return ids
}

// replacedUsers maps the name of each declared user to the content of that user's record in the backup.
type replacedUsers map[string][]byte

// note is called for a record of the backup that the restore skips. If that is a user's record, note keeps it. Records
// arrive oldest first, so the newest record wins.
func (u replacedUsers) note(rec *record.Record) {
	if name, ok := strings.CutPrefix(rec.Name.Key, reserved.Users); ok && rec.Op.IsBase() {
		u[name] = rec.Payload
	}
}

// adoptUsers gives each declared user the restrictions of the backup's user of the same name, and saves the fingerprints
// that [progress.adoptKeys] needs. An administrator stays as it is until the confirmation, so that the owner can log in.
func (p *progress) adoptUsers(ctx context.Context, replaced replacedUsers) error {
	users := account.Users{Session: p.s}
	for name, content := range replaced {
		isAdmin, err := isAdministrator(ctx, users, name)
		if err == nil && !isAdmin {
			err = users.AdoptRecord(ctx, name, content)
		}
		if foci.Except(err, foci.NotFound) != nil {
			return err
		}
		p.mu.Lock()
		if p.ReplacedUsers == nil {
			p.ReplacedUsers = map[string][]string{}
		}
		if p.ReplacedAdmins == nil {
			p.ReplacedAdmins = map[string][]byte{}
		}
		if fingerprints := account.Fingerprints(content); !isAdmin {
			p.ReplacedUsers[name] = fingerprints
		} else if fingerprints != nil {
			p.ReplacedAdmins[name] = content
		}
		p.mu.Unlock()
	}
	return nil
}

// adoptKeys gives each declared user the named keys of the backup's user of the same name. An administrator's secret
// and keys go into a held record. A backup of an unconfirmed cluster may already have such a record, with an older
// secret and older keys. In that case adoptKeys writes no new held record.
func (p *progress) adoptKeys(ctx context.Context) error {
	for name, content := range p.ReplacedAdmins {
		if err := held.Create(ctx, p.s, held.Name(held.Secret, name), held.Record{Data: content}); err != nil {
			return err
		}
	}
	for name, fingerprints := range p.ReplacedUsers {
		if err := (account.Users{Session: p.s}).AdoptKeys(ctx, name, fingerprints); err != nil {
			return err
		}
	}
	return nil
}
