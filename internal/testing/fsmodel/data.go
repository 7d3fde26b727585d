package fsmodel

// AtEnd is the offset that makes Write append.
const AtEnd = -1

// These are the flags of Fallocate, with the values that Linux uses.
const (
	KeepSize  = 0x01
	PunchHole = 0x02
	ZeroRange = 0x10
)

// regular returns an error unless the inode is a regular file.
func (fs *FS) regular(ino Ino) error {
	switch n := fs.inodes[ino]; {
	case n == nil:
		return ESTALE
	case n.IsDir():
		return EISDIR
	case !n.IsRegular():
		return EINVAL
	}
	return nil
}

// resize gives the inode a private copy of its content, cut or padded with zeros to the size.
func (n *Inode) resize(size int64) {
	data := make([]byte, size)
	copy(data, n.Data)
	n.Data, n.Size = data, size
}

// Read returns at most length bytes from an offset. The caller must not modify them.
func (fs *FS) Read(ino Ino, off, length int64) ([]byte, error) {
	if err := fs.regular(ino); err != nil {
		return nil, err
	}
	if off < 0 {
		return nil, EINVAL
	}
	n := fs.inodes[ino]
	return n.Data[min(off, n.Size):min(off+length, n.Size)], nil
}

// Write stores data at an offset, and returns the offset after the data.
func (fs *FS) Write(ino Ino, off int64, data []byte, now Time) (end int64, err error) {
	if err := fs.regular(ino); err != nil {
		return 0, err
	}
	if off == AtEnd {
		off = fs.inodes[ino].Size
	}
	if off < 0 {
		return 0, EINVAL
	}
	end = off + int64(len(data))
	if len(data) > 0 {
		n := fs.change(ino, now)
		n.resize(max(n.Size, end))
		copy(n.Data[off:], data)
		n.Mtime = now
	}
	return end, nil
}

// Fallocate extends a file, or fills a range with zeros. The model reserves no space.
func (fs *FS) Fallocate(ino Ino, mode uint32, off, length int64, now Time) error {
	if off < 0 || length <= 0 {
		return EINVAL
	}
	switch mode {
	case 0, KeepSize, PunchHole | KeepSize, ZeroRange, ZeroRange | KeepSize:
	default:
		return EOPNOTSUPP
	}
	if err := fs.regular(ino); err != nil {
		return err
	}
	size, zero := fs.inodes[ino].Size, mode&(PunchHole|ZeroRange) != 0
	if mode&KeepSize == 0 {
		size = max(size, off+length)
	}
	if !zero && size == fs.inodes[ino].Size {
		return nil
	}
	n := fs.change(ino, now)
	n.resize(size)
	if zero {
		clear(n.Data[min(off, size):min(off+length, size)])
	}
	n.Mtime = now
	return nil
}

// Readlink returns the target of a symbolic link.
func (fs *FS) Readlink(ino Ino) (string, error) {
	switch n := fs.inodes[ino]; {
	case n == nil:
		return "", ESTALE
	case n.Mode&ModeType != ModeSymlink:
		return "", EINVAL
	default:
		return string(n.Data), nil
	}
}
