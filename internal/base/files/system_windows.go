package files

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// SyncDir makes creations, renames and removals in a directory durable.
func SyncDir(dir string) error {
	// Flushing needs the right to add a file or a subdirectory. In the root of a drive, ordinary users may add only
	// subdirectories.
	d, err := open(dir, windows.FILE_WRITE_DATA, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS)
	if errors.Is(err, fs.ErrPermission) {
		d, err = open(dir, windows.FILE_APPEND_DATA, nil, windows.OPEN_EXISTING, windows.FILE_FLAG_BACKUP_SEMANTICS)
	}
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// CreatePrivateTemp is [os.CreateTemp] for a file that other users can never open.
func CreatePrivateTemp(dir, pattern string) (*os.File, error) {
	descriptor, err := privateDescriptor()
	if err != nil {
		return nil, err
	}
	security := &windows.SecurityAttributes{SecurityDescriptor: descriptor}
	security.Length = uint32(unsafe.Sizeof(*security))
	prefix, suffix, _ := strings.Cut(pattern, "*")
	name := filepath.Join(dir, prefix+rand.Text()+suffix)
	return open(name, windows.GENERIC_READ|windows.GENERIC_WRITE, security, windows.CREATE_NEW, windows.FILE_ATTRIBUTE_NORMAL)
}

// MakePrivate removes the access of other users to a file.
func MakePrivate(name string) error {
	descriptor, err := privateDescriptor()
	if err != nil {
		return err
	}
	acl, _, err := descriptor.DACL()
	if err != nil {
		return err
	}
	const replaceInherited = windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION
	if err := windows.SetNamedSecurityInfo(name, windows.SE_FILE_OBJECT, replaceInherited, nil, nil, acl, nil); err != nil {
		return &fs.PathError{Op: "set permissions", Path: name, Err: err}
	}
	return nil
}

// privateDescriptor grants full access to the current user, the system and administrators,
// and inherits nothing from the directory.
func privateDescriptor() (*windows.SECURITY_DESCRIPTOR, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, fmt.Errorf("looking up the current user: %w", err)
	}
	return windows.SecurityDescriptorFromString("D:P(A;;FA;;;" + user.User.Sid.String() + ")(A;;FA;;;SY)(A;;FA;;;BA)")
}

// Exposed returns an Exposure if every user of the machine can access the open file f, and nil
// otherwise. name is the path of f.
// Windows has no permission bits, so Exposed reads the access control list of the file.
func Exposed(f fs.File, name string) (*Exposure, error) {
	file, ok := f.(*os.File)
	if !ok { // an in-memory file has no access control list
		return nil, nil
	}
	descriptor, err := windows.GetSecurityInfo(windows.Handle(file.Fd()), windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return nil, fmt.Errorf("reading the file's permissions: %w", err)
	}
	acl, _, err := descriptor.DACL()
	if err != nil || acl == nil { // a file without an access control list is open to everyone
		return &Exposure{Detail: "the file has no access control list", Fix: "move the file to your user profile on an NTFS drive"}, nil
	}
	const content = windows.FILE_READ_DATA | windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA |
		windows.GENERIC_READ | windows.GENERIC_WRITE | windows.GENERIC_ALL
	for i := range uint32(acl.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(acl, i, &entry); err != nil {
			return nil, fmt.Errorf("reading the file's permissions: %w", err)
		}
		if entry.Header.AceType != windows.ACCESS_ALLOWED_ACE_TYPE || entry.Mask&content == 0 {
			continue
		}
		sid := (*windows.SID)(unsafe.Pointer(&entry.SidStart))
		for kind, group := range publicGroups {
			if sid.IsWellKnown(kind) {
				return &Exposure{
					Detail: "the group " + group + " has access",
					Fix:    fmt.Sprintf(`icacls "%s" /inheritance:r /remove:g *%v /grant:r "%%USERNAME%%:F"`, name, sid),
				}, nil
			}
		}
	}
	return nil, nil
}

// publicGroups are the groups that any user of the machine belongs to or can act as.
var publicGroups = map[windows.WELL_KNOWN_SID_TYPE]string{
	windows.WinWorldSid:             "Everyone",
	windows.WinAuthenticatedUserSid: "Authenticated Users",
	windows.WinInteractiveSid:       "Interactive",
	windows.WinBuiltinUsersSid:      "Users",
	windows.WinBuiltinGuestsSid:     "Guests",
}

// open calls CreateFile with options that [os.OpenFile] does not offer.
func open(name string, access uint32, security *windows.SecurityAttributes, disposition, flags uint32) (*os.File, error) {
	path, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(path, access, share, security, disposition, flags, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(handle), name), nil
}

// copyOwner does nothing, so that the file keeps its private access control list.
func copyOwner(*os.File, os.FileInfo) error { return nil }
