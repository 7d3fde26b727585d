package backupplan

// AtAction names the use of [Spec.At].
const AtAction = "a time of day for backups"
