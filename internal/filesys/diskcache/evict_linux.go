package diskcache

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

const (
	// minSample is how many entries an eviction compares, if the cache has that many.
	minSample = 2048
	// The cache leaves 1/reserveShare of its disk free for other programs, but at most maxReserve bytes.
	reserveShare, maxReserve = 20, 1 << 30
)

var errFull = errors.New("the disk is full")

// ledger holds the content of the usage file while this process has the file locked.
type ledger struct {
	usage
	root    int // root is the cache's directory.
	evicted int64
}

// entry describes a file of a shard.
type entry struct {
	shard       byte
	name        string
	bytes, used int64 // used is the time of the last use.
}

// load locks the usage file until the file is closed, and reads it. If the file is new or damaged, load lists all shards.
func (l *ledger) load(ctx context.Context, file int) error {
	for {
		err := unix.Flock(file, unix.LOCK_EX)
		if err == nil {
			break
		}
		if err != unix.EINTR {
			return err
		}
	}
	b := make([]byte, usageSize)
	n, _ := unix.Pread(file, b, 0) // An unreadable file counts as damaged.
	var ok bool
	if l.usage, ok = decodeUsage(b[:max(n, 0)]); ok {
		return nil
	}
	for shard := range shards {
		if _, err := l.list(ctx, byte(shard)); err != nil {
			return err
		}
	}
	return nil
}

// list returns the entries of a shard, and corrects the shard's size.
func (l *ledger) list(ctx context.Context, shard byte) (entries []entry, err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	fd, err := unix.Openat(l.root, shardName(shard), unix.O_RDONLY|unix.O_DIRECTORY|openFlags, 0)
	if err == unix.ENOENT || err == unix.ENOTDIR || err == unix.ELOOP {
		l.bytes[shard] = 0
		_ = unix.Unlinkat(l.root, shardName(shard), 0) // Entries behind a symbolic link would escape the limit.
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	dir := os.NewFile(uintptr(fd), shardName(shard))
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	if unlessMissing(err) != nil {
		return nil, err
	}
	l.bytes[shard] = 0
	for _, name := range names {
		var st unix.Stat_t
		if isEntryName(name) && unix.Fstatat(fd, name, &st, unix.AT_SYMLINK_NOFOLLOW) == nil && st.Mode&unix.S_IFMT != unix.S_IFDIR {
			e := entry{shard, name, max(st.Blocks*512, diskBlock), st.Mtim.Nano()}
			entries = append(entries, e)
			l.bytes[shard] += e.bytes
		}
	}
	return entries, nil
}

// makeRoom evicts entries until the requested number of bytes fits within the limit and on the disk.
func (l *ledger) makeRoom(ctx context.Context, need, limit int64) error {
	if err := l.evict(ctx, limit-need); err != nil || need == 0 {
		return err
	}
	room := l.diskRoom()
	if room < need {
		return errFull
	}
	return l.evict(ctx, room-need)
}

// diskRoom returns how much space the disk has for entries, including the space of the existing entries.
func (l *ledger) diskRoom() int64 {
	var st unix.Statfs_t
	if unix.Fstatfs(l.root, &st) != nil || st.Blocks == 0 {
		return math.MaxInt64 // The free space is unknown, so let the write try.
	}
	unit := int64(st.Bsize)
	reserve := min(int64(st.Blocks)*unit/reserveShare, maxReserve)
	return max(l.total()+int64(st.Bavail)*unit-reserve, 0)
}

// evict deletes entries until the cache has at most target bytes. It lists only some shards at a time, so its cost
// for each deleted entry does not depend on the size of the cache.
func (l *ledger) evict(ctx context.Context, target int64) error {
	for l.total() > max(target, 0) {
		var sample []entry
		var sampled int64
		for i := 0; i < shards && len(sample) < minSample; i++ {
			entries, err := l.list(ctx, l.next)
			if err != nil {
				return err
			}
			sample, sampled = append(sample, entries...), sampled+l.bytes[l.next]
			l.next++
		}
		excess := l.total() - target
		if excess <= 0 || len(sample) == 0 {
			break
		}
		// Delete a part of the excess in proportion to the sample's size, but at least enough to justify the cost of
		// the listing.
		goal := max(sampled/evictionShare, int64(float64(excess)*float64(sampled)/float64(l.total())))
		if err := l.deleteOldest(sample, goal); err != nil {
			return err
		}
	}
	return nil
}

// deleteOldest deletes the entries that were used least recently, until it has freed goal bytes.
func (l *ledger) deleteOldest(entries []entry, goal int64) error {
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.used, b.used) })
	for _, e := range entries {
		if err := unlessMissing(l.remove(shardName(e.shard) + "/" + e.name)); err != nil {
			return err
		}
		l.bytes[e.shard] -= e.bytes
		l.evicted += e.bytes
		if goal -= e.bytes; goal <= 0 {
			break
		}
	}
	return nil
}

// remove deletes an entry and frees its space at once. A deleted file keeps its blocks while a reader has it open, so
// remove also truncates the file. Otherwise, the write that needs the space could find the disk full.
func (l *ledger) remove(path string) error {
	fd, err := unix.Openat(l.root, path, unix.O_WRONLY|openFlags, 0)
	if err != nil { // The entry may be damaged, for example a symbolic link.
		return unix.Unlinkat(l.root, path, 0)
	}
	defer unix.Close(fd)
	if err := unix.Unlinkat(l.root, path, 0); err != nil {
		return err
	}
	if isDeleted(fd) { // A file with another hard link must keep its content.
		_ = unix.Ftruncate(fd, 0) // After a failure, the last close frees the space.
	}
	return nil
}

// isDeleted reports whether an open file has no name left.
func isDeleted(fd int) bool {
	var st unix.Stat_t
	return unix.Fstat(fd, &st) == nil && st.Nlink == 0
}
