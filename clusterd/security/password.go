package security

import (
	"crypto/hmac"
	"crypto/tls"
	"slices"
)

// CheckPassword verifies a password that arrived outside SASL against the users of the given mechanisms.
func (u Users) CheckPassword(mechanisms []string, user, password string) bool {
	if slices.Contains(mechanisms, Plain) {
		if _, done, _ := NewExchange(Plain, u).Next([]byte("\x00" + user + "\x00" + password)); done {
			return true
		}
	}
	return slices.ContainsFunc(mechanisms, func(mechanism string) bool {
		if mechanism != ScramSHA256 && mechanism != ScramSHA512 {
			return false
		}
		// An unknown user gets a made-up credential, and so costs a hash as well.
		server := scramServer{mechanism: mechanism, users: u.Scram}
		stored, _ := server.find(user)
		client, err := server.hash().NewClientUnprepped(user, password, "")
		if err != nil {
			return false
		}
		given, err := client.GetStoredCredentialsWithError(stored.KeyFactors)
		return err == nil && hmac.Equal(given.StoredKey, stored.StoredKey) && server.known
	})
}

// RequiredOfClients reports whether ssl.client.auth is required.
func (c *Certificates) RequiredOfClients() bool {
	return c.stores.ClientAuth == tls.RequireAndVerifyClientCert
}
