package console

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/bulk"
)

// folderTasks maps the last element of a task's URL to the function that parses the task's form.
var folderTasks = map[string]func(*taskForm) (*folderTask, error){"undelete": parseUndelete, "rewind": parseRewind, "purge": parsePurge}

// taskForm is a request for a task on a folder.
type taskForm struct {
	url.Values
	folder folderQuery
	bucket client.Bucket
	lister *client.Session
	asked  time.Time // asked is the time at which the preview was shown.
}

// folderTask is a task on a folder, and the texts that describe it.
type folderTask struct {
	task         bulk.Task
	typed        string // typed is the word that the user must type to confirm, or is empty.
	confirmation func(plan bulk.Totals) confirmation
	done         func(bulk.Totals) string
	nothing      string // nothing is the message to show if the folder needs no change.
	running      string // running is the title of the page between two steps.
	afterwards   string // afterwards is the text to show after the final result. It may be empty.
}

func parseUndelete(f *taskForm) (*folderTask, error) {
	return &folderTask{
		task: bulk.UndeleteAll{}, nothing: f.folder.Label() + " has no deleted objects to restore.", running: "Restoring the deleted objects",
		confirmation: func(plan bulk.Totals) confirmation {
			return confirmation{
				Title: "Restore the deleted objects?", Button: "Restore",
				Text: fmt.Sprintf("This brings back %s (%s) in %s and its subfolders, however long ago they were deleted. Other objects do not change.",
					counted(plan.Objects, "object"), formatSize(plan.Bytes), f.folder.Label()),
			}
		},
		done: func(t bulk.Totals) string { return "Restored " + counted(t.Objects, "object") + "." },
	}, nil
}

// parseLocalTime parses the value of an input of the type datetime-local, which may omit the seconds.
func parseLocalTime(text string) (time.Time, error) {
	if len(text) == len("2006-01-02T15:04") {
		text += ":00"
	}
	return time.ParseInLocation("2006-01-02T15:04:05", text, time.Local)
}

func parseRewind(f *taskForm) (*folderTask, error) {
	to, err := parseLocalTime(f.Get("at"))
	switch {
	case f.bucket.Versioning != client.VersioningEnabled:
		return nil, invalidf("versioning is suspended, so the newer content would be lost; enable versioning first")
	case err != nil:
		return nil, inField("at", invalidf("enter a date and a time"))
	case to.After(f.asked):
		return nil, inField("at", invalidf("the time is in the future; the server's clock shows %s", formatTime(f.asked)))
	}
	// Lists of versions show whole seconds, so a listed time must include all writes of its second.
	to = to.Add(time.Second - time.Nanosecond)
	if to.After(f.asked) {
		to = f.asked
	}
	task := bulk.Rewind{Reader: f.lister, To: to, Until: f.asked, RemoveNewer: f.Has("remove-newer")}
	return &folderTask{
		task: task, nothing: "No object in " + f.folder.Label() + " needs a change.", running: "Returning to " + formatTime(to),
		confirmation: func(plan bulk.Totals) confirmation {
			newer := "Objects that did not exist at that time stay."
			if task.RemoveNewer {
				newer = "This deletes " + counted(plan.Removed, "object") + " that did not exist at that time."
			}
			return confirmation{
				Title: "Return to " + formatTime(to) + "?", Button: "Return to this time",
				Text:  fmt.Sprintf("This restores the earlier content of %s (%s) in %s and its subfolders.", counted(plan.Objects-plan.Removed, "object"), formatSize(plan.Bytes), f.folder.Label()),
				Items: []string{newer, "The bucket keeps all versions, so you can undo this.", "Objects that change from now on are left alone."},
			}
		},
		done: func(t bulk.Totals) string {
			if task.RemoveNewer {
				return fmt.Sprintf("Restored %s, and deleted %s.", counted(t.Objects-t.Removed, "object"), counted(t.Removed, "newer object"))
			}
			return "Restored " + counted(t.Objects, "object") + "."
		},
	}, nil
}

func parsePurge(f *taskForm) (*folderTask, error) {
	days, err := strconv.ParseUint(cmp.Or(strings.TrimSpace(f.Get("days")), "0"), 10, 16)
	if err != nil {
		return nil, inField("days", invalidf("enter a whole number of days, or leave the field empty to purge all old versions"))
	}
	task := bulk.PurgeOld{ReplacedBy: f.asked.AddDate(0, 0, -int(days))}
	return &folderTask{
		task: task, typed: f.folder.Bucket, nothing: f.folder.Label() + " has no old versions to purge.", running: "Purging the old versions",
		afterwards: "The disks free the space in the background.",
		confirmation: func(plan bulk.Totals) confirmation {
			c := confirmation{
				Title: "Purge the old versions permanently?", Button: "Purge old versions",
				Text: fmt.Sprintf("This deletes %s (%s) of %s in %s and its subfolders. You cannot undo this.",
					counted(plan.Versions, "old version"), formatSize(plan.Bytes), counted(plan.Objects, "object"), f.folder.Label()),
				Items: []string{"The current content stays, and so does every version that was replaced after " + formatTime(task.ReplacedBy) + "."},
			}
			if plan.Removed > 0 {
				c.Items = append(c.Items, counted(plan.Removed, "deleted object")+" can then never be restored.")
			}
			return c
		},
		done: func(t bulk.Totals) string {
			return fmt.Sprintf("Purged %s (%s).", counted(t.Versions, "old version"), formatSize(t.Bytes))
		},
	}, nil
}

// previewNotes returns the sentences that every preview ends with.
func previewNotes(plan bulk.Result) (all []string) {
	if n := plan.Newest; n.Key != "" {
		all = append(all, fmt.Sprintf("The newest change that this includes is from %s, to %q.", formatTime(n.Time), foci.Clip(n.Key)))
	}
	return append(all, omissions(plan.Totals)...)
}

// omissions describes the objects that a task leaves unchanged although the user has asked for a change.
func omissions(t bulk.Totals) (all []string) {
	add := func(n int64, format string) {
		if n > 0 {
			all = append(all, fmt.Sprintf(format, counted(n, "object")))
		}
	}
	add(t.Locked, "Object lock keeps versions of %s.")
	add(t.Denied, "Your rights do not allow the change of %s.")
	add(t.Unknown, "The history of %s does not reach back that far.")
	add(t.Damaged, "The old versions of %s stay, because the current version is damaged.")
	return all
}

func sentences(first string, more ...string) string {
	return strings.TrimSpace(first + " " + strings.Join(more, " "))
}

// counted formats a number and a noun with a regular plural.
func counted(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return formatCount(n) + " " + noun + "s"
}
