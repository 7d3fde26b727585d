package repo

import (
	"cmp"
	"context"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Version is one state of a file in a store with versioning.
type Version struct {
	ID, ETag string
	Size     int64
	// Time is when the store has created the version, by the store's clock.
	Time time.Time
	// IsDeleted reports that the version is a delete marker.
	IsDeleted bool
}

// History holds the versions of a repository's files, and finds the changes that Foci does not make by itself. Foci
// writes each file once, except for drafts. It deletes a backup only if a later backup exists, and a data file only if no
// backup needs the file.
//
// A well-formed backup from a stolen cluster, and the removal of older backups after that backup, leave no such sign.
type History struct {
	// files holds the versions of all files in the directory "backups" and of all changed files, oldest first.
	files map[string][]Version
}

// Tampering is the earliest sign that somebody else has changed a repository.
type Tampering struct {
	// Sign says what has happened, and Time says when.
	Sign string
	Time time.Time
	// Backup is the last backup that had finished before the sign, and Finished is when the store received its manifest.
	// Backup is empty if the sign precedes all backups.
	Backup   string
	Finished time.Time
}

// backupFile matches the files in the directory "backups" that are written once.
var backupFile = regexp.MustCompile(`^backups/(` + idPattern + `)\.(json|copy|keys|removed|gone)$`)

// maxLead is how far the time in a backup's ID may be ahead of the store's clock. S3 stores refuse the requests of a
// client whose clock is wrong by 15 minutes.
const maxLead = time.Hour

// Add adds the versions of a file, oldest first. A file outside the directories of the backups and their data must be
// one that the repository keeps forever.
func (h *History) Add(name string, versions []Version) {
	versions = versions[max(slices.IndexFunc(versions, func(v Version) bool { return !v.IsDeleted }), 0):]
	isKept := len(versions) > 1 && !IsForeign(path.Base(name))
	switch {
	case strings.HasPrefix(name, "backups/"):
		isKept = backupFile.MatchString(name)
	case strings.HasPrefix(name, dataDir+"/"):
		isKept = isKept && WriterOf(name) != ""
	}
	if !isKept || versions[0].IsDeleted { // Delete markers alone remain when the store has expired the content.
		return
	}
	if h.files == nil {
		h.files = map[string][]Version{}
	}
	h.files[name] = versions
}

// Suspect returns the earliest sign of tampering that follows a complete backup. If there is no such sign, Suspect
// returns a sign that precedes all backups, whose time may be forged, or nil.
//
// The store is the open repository with that history. If the store is nil, Suspect misses forged manifests and the
// deletion of data files. Suspect looks for deleted data files in the newest backup, or in all backups if isThorough is
// set.
func (h *History) Suspect(ctx context.Context, s Store, isThorough bool) *Tampering {
	e := examination{History: h, deleted: map[string]time.Time{}}
	names := slices.Sorted(maps.Keys(h.files))
	for _, name := range names {
		if match := rootName.FindStringSubmatch(name); match != nil && match[2] == completeSuffix {
			e.ids = append(e.ids, match[1])
		}
	}
	for _, name := range names {
		e.checkFile(name)
	}
	for i := range e.ids {
		e.checkBackup(i)
	}
	if s != nil {
		e.checkContent(ctx, s, isThorough)
	}
	return cmp.Or(e.earliest, e.premature)
}

// examination is one call of [History.Suspect].
type examination struct {
	*History
	ids      []string             // ids lists the backups that have had a manifest, in ascending order.
	deleted  map[string]time.Time // deleted holds the times at which files were deleted.
	earliest *Tampering
	// premature is a sign that precedes all backups.
	premature *Tampering
}

// finished returns when the store received a backup's manifest.
func (e *examination) finished(id string) time.Time {
	return e.files[rootPath(id, completeSuffix)][0].Time
}

// has reports whether a file of a backup has a current version.
func (e *examination) has(id, suffix string) bool {
	versions := e.files[rootPath(id, suffix)]
	return len(versions) > 0 && !versions[len(versions)-1].IsDeleted
}

// note records a sign, unless there is an earlier sign.
func (e *examination) note(sign string, at time.Time) {
	if e.earliest != nil && !at.Before(e.earliest.Time) {
		return
	}
	found := Tampering{Sign: sign, Time: at}
	for _, id := range e.ids {
		if finished := e.finished(id); finished.Before(at) && !finished.Before(found.Finished) {
			found.Backup, found.Finished = id, finished
		}
	}
	if found.Backup != "" {
		e.earliest = &found
	} else if len(e.ids) > 0 {
		e.premature = &found
	}
}

// isRepetition reports whether a version comes from a repeated request. With some kinds of encryption, the store gives
// the same content a different ETag. A request is never repeated across the end of a backup.
func (e *examination) isRepetition(first, next Version) bool {
	isBetween := func(id string) bool { return !e.finished(id).Before(first.Time) && !e.finished(id).After(next.Time) }
	return !next.IsDeleted && (next.ETag == first.ETag || next.Size == first.Size && !slices.ContainsFunc(e.ids, isBetween))
}

// checkFile looks for a file that has lost its original content.
func (e *examination) checkFile(name string) {
	versions := e.files[name]
	for len(versions) > 1 && e.isRepetition(versions[0], versions[1]) {
		versions = versions[1:]
	}
	last := versions[len(versions)-1]
	switch {
	case !last.IsDeleted && last.ETag == versions[0].ETag: // The file is unchanged, or an operator has put it back.
	case strings.HasSuffix(name, removedSuffix), strings.HasSuffix(name, goneSuffix): // Two commands may write the same marker.
	case !versions[1].IsDeleted || !last.IsDeleted:
		e.note(name+" was overwritten", versions[1].Time)
	case backupFile.MatchString(name) || WriterOf(name) != "":
		e.deleted[name] = versions[1].Time
	default:
		e.note(name+" was deleted", versions[1].Time)
	}
}

// checkBackup looks for the forgery or the removal of the backup e.ids[i].
func (e *examination) checkBackup(i int) {
	id, earlier, later := e.ids[i], e.ids[:i], e.ids[i+1:]
	hasManifest := func(id string) bool { return e.has(id, completeSuffix) }
	hasCopy := func(id string) bool { return len(e.files[rootPath(id, copySuffix)]) > 0 }
	if began, _ := time.Parse(idTime, id[:len(idTime)]); began.Sub(e.finished(id)) > maxLead {
		e.note("backup "+id+", which is dated in the future, was added", e.finished(id))
	}
	if hasManifest(id) && !hasCopy(id) && slices.ContainsFunc(earlier, hasCopy) { // Only early releases wrote no copy.
		e.note("backup "+id+" was added without its other files", e.finished(id))
	}
	if marker := e.files[rootPath(id, removedSuffix)]; hasManifest(id) && e.has(id, removedSuffix) {
		e.note("the complete backup "+id+" was marked as removed", marker[0].Time)
	}
	at, isDeleted := e.deleted[rootPath(id, completeSuffix)]
	wasReplaced := slices.ContainsFunc(later, func(other string) bool { return !e.finished(other).After(at) })
	// The retention may have removed an earlier backup since, but only after the backups had continued.
	hasOutlasted := func(other string) bool {
		removed, isRemoved := e.deleted[rootPath(other, completeSuffix)]
		return hasManifest(other) || isRemoved && len(later) > 0 && removed.After(e.finished(later[0]))
	}
	switch {
	case !isDeleted:
	case e.has(id, copySuffix): // A removal deletes the copy first.
		e.note("the manifest of backup "+id+" was deleted", at)
	case wasReplaced:
	case e.has(id, goneSuffix) && slices.ContainsFunc(earlier, hasOutlasted) && slices.ContainsFunc(later, hasManifest):
		// An operator has removed this one backup, and the backups have continued.
	default:
		e.note("the newest backup "+id+" was removed", at)
	}
}

// checkContent looks for unreadable manifests, and for deleted files that a backup needs. It ignores errors, because
// the caller's own reads report them.
func (e *examination) checkContent(ctx context.Context, s Store, isThorough bool) {
	all, _ := List(ctx, s)
	readsCatalogs := len(e.deleted) > 0
	for _, b := range slices.Backward(all) {
		switch {
		case !b.Complete || !slices.Contains(e.ids, b.ID):
		case b.Manifest == nil:
			e.note("the unreadable backup "+b.ID+" was added", e.finished(b.ID))
		case readsCatalogs:
			readsCatalogs = isThorough
			_ = EachFile(ctx, s, b.Manifest, func(name string) {
				if at, isDeleted := e.deleted[name]; isDeleted && WriterOf(name) != "" {
					e.note(name+", which backup "+b.ID+" needs, was deleted", at)
				}
			})
		}
	}
}
