package nodetest

import "slices"

// These are the rows of TestRoles for the list of keys.
func init() {
	apiRoles = append(apiRoles, roleRequest{"GET /keys", "/keys", "", operators, ""})
	pageRoles = slices.Insert(pageRoles, 0, roleRequest{"GET /ui/keys", "/ui/keys", "", operators, ""})
}
