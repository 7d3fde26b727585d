package objectcmd

type ListLine = listLine

type ObjectInfo = objectInfo

var ParseVersion = parseVersion
