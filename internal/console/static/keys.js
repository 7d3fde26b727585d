// The page of a person's own keys has the same rights form and the same display of a new key as the user pages.

import "./users.js";
