"""An NFS client that keeps its handles between commands, which libnfs's own programs cannot do.

Usage: nfsclient.py VERSION SERVER EXPORT UID. Each input line is a command with tab-separated arguments.
Each output line is "ok RESULT" or "error REASON".
"""
import ctypes as c
import ctypes.util
import fcntl
import os
import sys

version, server, export, uid = sys.argv[1:]
CHUNK = {"3": 256 << 10, "4": 2 << 10}[version]  # libnfs 4 cannot encode a large write for NFSv4.
lib = c.CDLL(ctypes.util.find_library("nfs"))
lib.nfs_init_context.restype = c.c_void_p
lib.nfs_get_error.restype = c.c_char_p
nfs = c.c_void_p(lib.nfs_init_context())
files = {}


class Entry(c.Structure):
    _fields_ = [("next", c.c_void_p), ("name", c.c_char_p)]


class Lock(c.Structure):
    _fields_ = [("type", c.c_int), ("whence", c.c_int), ("pid", c.c_uint32), ("start", c.c_uint64), ("length", c.c_uint64)]


lib.nfs_readdir.restype = c.POINTER(Entry)


def call(name, *args):
    result = getattr(lib, "nfs_" + name)(nfs, *[a.encode() if isinstance(a, str) else a for a in args])
    if result < 0:
        raise OSError(f"{name}: {os.strerror(-result)}: {lib.nfs_get_error(nfs)}")
    return result


def transfer(name, path, offset, buffer):
    """Calls nfs_pread or nfs_pwrite, whose arguments have another order since libnfs 6."""
    offset, size = c.c_uint64(offset), c.c_uint64(len(buffer))
    args = (buffer, size, offset) if hasattr(lib, "nfs_preadv") else (offset, size, buffer)
    return call(name, files[path], *args)


def do_mkdir(path):
    call("mkdir", path)


def do_create(path):
    files[path] = c.c_void_p()
    call("open2", path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o644, c.byref(files[path]))


def do_open(path, mode):
    files[path] = c.c_void_p()
    flags = {"r": os.O_RDONLY, "rw": os.O_RDWR, "new": os.O_RDWR | os.O_CREAT}[mode]
    call("open2", path, flags, 0o644, c.byref(files[path]))


def do_stat(path):
    """Returns the size of an open file."""
    stat = (c.c_uint64 * 128)()
    call("fstat64", files[path], stat)
    return stat[7]


def do_append(path, line):
    """Appends a line under a lock. libnfs 4 can take only one lock for each client."""
    call("fcntl", files[path], 0, c.byref(Lock(fcntl.F_WRLCK, os.SEEK_SET, 1, 0, 1 << 40)))
    transfer("pwrite", path, do_stat(path), line.encode() + b"\n")
    call("fsync", files[path])
    call("fcntl", files[path], 0, c.byref(Lock(fcntl.F_UNLCK, os.SEEK_SET, 1, 0, 1 << 40)))


def do_close(path):
    call("close", files.pop(path))


def do_write(path, local):
    """Copies a local file to the start of an open file, and sends COMMIT."""
    with open(local, "rb") as f:
        data, offset = f.read(), 0
    while offset < len(data):
        offset += transfer("pwrite", path, offset, data[offset : offset + CHUNK])
    call("fsync", files[path])


def do_read(path, local):
    """Copies an open file to a local file."""
    buffer = c.create_string_buffer(CHUNK)
    with open(local, "wb") as f:
        while n := transfer("pread", path, f.tell(), buffer):
            f.write(buffer.raw[:n])


def do_list(path):
    handle, names = c.c_void_p(), []
    call("opendir", path, c.byref(handle))
    while entry := lib.nfs_readdir(nfs, handle):
        names.append(entry.contents.name.decode())
    lib.nfs_closedir(nfs, handle)
    return "/".join(sorted(n for n in names if n not in (".", "..")))


call("set_version", int(version))
lib.nfs_set_uid(nfs, int(uid))
lib.nfs_set_gid(nfs, int(uid))
lib.nfs4_set_client_name(nfs, os.urandom(8).hex().encode())
lib.nfs_set_dircache(nfs, 0)
lib.nfs_set_timeout(nfs, 120_000)
lib.nfs_set_autoreconnect(nfs, -1)
call("mount", server, export)
for line in sys.stdin:
    command, *arguments = line.rstrip("\n").split("\t")
    try:
        print("ok", globals()["do_" + command](*arguments) or "", flush=True)
    except OSError as e:
        print("error", e, flush=True)
