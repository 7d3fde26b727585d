package console

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/identity/account"
)

// chosenKeyForm holds the fields with which an administrator gives a user an existing key pair. It omits the
// secret, because no page sends the secret back to the browser.
type chosenKeyForm struct {
	keyForm
	AccessKey string
}

// addChosenKey lets an administrator create a named key with a given access key and secret.
func (h *userHandlers) addChosenKey(w http.ResponseWriter, r *http.Request) error {
	row, err := h.find(r, h.users)
	if err != nil {
		return err
	}
	form := r.PostForm
	row.NewKey = chosenKeyForm{
		keyForm{Name: form.Get("key"), Expires: strings.TrimSpace(form.Get("expires")), Policy: form.Get("key-policy")},
		strings.TrimSpace(form.Get("access-key")),
	}
	secret := strings.TrimSpace(form.Get("secret"))
	k, err := row.NewKey.spec(time.Now())
	k.AccessKey = row.NewKey.AccessKey
	if err == nil {
		err = cmp.Or(inField("key", account.CheckKeyName(k.Name)), inField("access-key", account.CheckAccessKey(k.AccessKey)), inField("secret", account.CheckSecret(secret)))
	}
	if err == nil {
		_, err = h.users.AddKey(r.Context(), row.Name, k, secret)
	}
	if err != nil {
		return h.renderUser(w, r, row, err)
	}
	return h.ui.redirect(w, r, link("/users/user", "name", row.Name), "Added the key "+k.Name+" of "+row.Name+" with the access key "+k.AccessKey+".")
}
