package properties

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha1"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"golang.org/x/text/encoding/charmap"
	"software.sslmate.com/src/go-pkcs12"
)

// A store's format is detected from its content, because ssl.keystore.type is often wrong: Kafka's default is JKS, while
// keytool writes PKCS12 whatever the file is called.
func isJKS(data []byte) bool { return bytes.HasPrefix(data, []byte{0xfe, 0xed, 0xfe, 0xed}) }
func isDER(data []byte) bool { return len(data) > 1 && data[0] == 0x30 && data[1] >= 0x80 }

// ParseKeyStore reads one private key and its certificate chain from PEM, PKCS12 or JKS data. Either password stands in
// for the other when that is empty.
func ParseKeyStore(data []byte, storePassword, keyPassword string) (pair tls.Certificate, err error) {
	defer recoverMalformed(&err)
	storePassword, keyPassword = cmp.Or(storePassword, keyPassword), cmp.Or(keyPassword, storePassword)
	switch {
	case isJKS(data):
		return jksKeyPair(data, storePassword, keyPassword)
	case isDER(data):
		key, first, others, err := pkcs12.DecodeChain(data, storePassword)
		if err != nil {
			return pair, fmt.Errorf("%w; check ssl.keystore.password%s, and that the file is a PKCS12 store with one key", err, quoteHint(storePassword))
		}
		return pkcs12KeyPair(key, append([]*x509.Certificate{first}, others...))
	default:
		return pemKeyPair(data, keyPassword)
	}
}

// pkcs12KeyPair presents only the key's certificate and its issuers, although the store may also hold trusted entries.
func pkcs12KeyPair(key crypto.PrivateKey, certs []*x509.Certificate) (tls.Certificate, error) {
	var all [][]byte
	for _, cert := range certs {
		all = append(all, cert.Raw)
	}
	pair, err := keyPair(key, all)
	if err != nil {
		return pair, err
	}
	chain := []*x509.Certificate{pair.Leaf}
	pair.Certificate = pair.Certificate[:1]
	for i := 0; i < len(chain); i++ {
		for _, cert := range certs {
			if bytes.Equal(chain[i].RawIssuer, cert.RawSubject) && !slices.ContainsFunc(chain, cert.Equal) {
				chain, pair.Certificate = append(chain, cert), append(pair.Certificate, cert.Raw)
			}
		}
	}
	return pair, nil
}

// recoverMalformed keeps a damaged file from ending a running server: the decoders pass lengths from the file to
// crypto/cipher, which panics on a wrong one.
func recoverMalformed(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("the store is damaged: %v", r)
	}
}

// keyPair puts the key's own certificate first, as TLS requires, and drops duplicates.
func keyPair(key crypto.PrivateKey, chain [][]byte) (tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, errors.New("unsupported private key type; use RSA, ECDSA or Ed25519")
	}
	var parseErr error
	for _, der := range chain {
		leaf, err := x509.ParseCertificate(der)
		if err != nil {
			parseErr = err
			continue
		}
		if public, ok := leaf.PublicKey.(interface{ Equal(crypto.PublicKey) bool }); !ok || !public.Equal(signer.Public()) {
			continue
		}
		pair := tls.Certificate{PrivateKey: key, Leaf: leaf, Certificate: [][]byte{der}}
		for _, other := range chain {
			if !slices.ContainsFunc(pair.Certificate, func(have []byte) bool { return bytes.Equal(have, other) }) {
				pair.Certificate = append(pair.Certificate, other)
			}
		}
		return pair, nil
	}
	return tls.Certificate{}, cmp.Or(parseErr, errors.New("the private key does not match any certificate in the chain"))
}

// jksPassword encodes a password for the library, which turns each byte into one Java character.
func jksPassword(password string) ([]byte, error) {
	encoded, err := charmap.ISO8859_1.NewEncoder().Bytes([]byte(password))
	if err != nil {
		return nil, errors.New("JKS passwords are limited to ISO 8859-1 characters; change the password with keytool")
	}
	return encoded, nil
}

func loadJKS(data []byte, password, setting string) (keystore.KeyStore, error) {
	store := keystore.New(keystore.WithOrderedAliases(), keystore.WithCaseExactAliases())
	encoded, err := jksPassword(password)
	if err != nil {
		return store, err
	}
	if password == "" {
		data = withEmptyPassword(data)
	}
	if err := store.Load(bytes.NewReader(data), encoded); err != nil {
		return store, fmt.Errorf("cannot read the JKS store (%w); %s is wrong or the file is damaged", err, setting+quoteHint(password))
	}
	return store, nil
}

// withEmptyPassword replaces the digest that ends a JKS store. Without a password Java skips the integrity check, but the
// library always makes it.
func withEmptyPassword(data []byte) []byte {
	content := data[:max(0, len(data)-sha1.Size)]
	digest := sha1.Sum(slices.Concat([]byte("Mighty Aphrodite"), content)) // the format's fixed salt
	return slices.Concat(content, digest[:])
}

func jksKeyPair(data []byte, storePassword, keyPassword string) (tls.Certificate, error) {
	store, err := loadJKS(data, storePassword, "ssl.keystore.password")
	if err != nil {
		return tls.Certificate{}, err
	}
	aliases := slices.DeleteFunc(store.Aliases(), func(alias string) bool { return !store.IsPrivateKeyEntry(alias) })
	if len(aliases) != 1 {
		return tls.Certificate{}, fmt.Errorf("the JKS store has %d private keys %q; it must have exactly one", len(aliases), aliases)
	}
	encoded, err := jksPassword(keyPassword)
	if err != nil {
		return tls.Certificate{}, err
	}
	entry, err := store.GetPrivateKeyEntry(aliases[0], encoded)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("cannot decrypt key %q (%w); check ssl.key.password and ssl.keystore.password", aliases[0], err)
	}
	key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("key %q: %w; use RSA, ECDSA or Ed25519", aliases[0], err)
	}
	var chain [][]byte
	for _, cert := range entry.CertificateChain {
		chain = append(chain, cert.Content)
	}
	return keyPair(key, chain)
}
