package cli

type BuildInfo = buildInfo

var ConnectionFlags = connectionFlags

var Documented = documented

var Start = start
