package properties

import (
	"crypto"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"

	"software.sslmate.com/src/go-pkcs12"
)

// PEM keys made for Kafka are often encrypted with PBE-SHA1-3DES, a cipher of PKCS12. The pkcs12 library decrypts it only
// inside a store, so this file wraps the key in one (RFC 7292, with the MAC of RFC 9579).

var (
	oidHMACSHA256    = asn1.ObjectIdentifier{1, 2, 840, 113549, 2, 9}
	oidPBKDF2        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}
	oidPBMAC1        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 14}
	oidData          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidX509          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 22, 1}
	oidPKCS12Ciphers = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 1}
	oidKeyBag        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
	oidCertBag       = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 3}
)

func usesPKCS12Cipher(encryptedKey []byte) bool {
	var info struct{ Cipher pkix.AlgorithmIdentifier }
	if _, err := asn1.Unmarshal(encryptedKey, &info); err != nil {
		return false
	}
	id := info.Cipher.Algorithm
	return id[:len(id)-1].Equal(oidPKCS12Ciphers)
}

func decryptAsPKCS12(encryptedKey, cert []byte, password string) (crypto.PrivateKey, error) {
	bags := derSequence(derContent(oidKeyBag, encryptedKey), derContent(oidCertBag, derContent(oidX509, derValue(cert))))
	safe := derSequence(derContent(oidData, derValue(bags)))

	// The store never leaves this function, so its MAC only has to be valid.
	const iterations, version = 1, 3
	salt := make([]byte, 16)
	macKey, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return nil, err
	}
	mac := hmac.New(sha256.New, macKey)
	mac.Write(safe)
	hash := derSequence(derValue(oidHMACSHA256))
	kdf := derSequence(derValue(oidPBKDF2), derSequence(derValue(salt), derValue(iterations), derValue(sha256.Size), hash))
	digest := derSequence(derSequence(derValue(oidPBMAC1), derSequence(kdf, hash)), derValue(mac.Sum(nil)))

	store := derSequence(derValue(version), derContent(oidData, derValue(safe)), derSequence(digest, derValue(salt)))
	key, _, _, err := pkcs12.DecodeChain(store, password)
	return key, err
}

func derValue[T int | []byte | asn1.ObjectIdentifier | asn1.RawValue](value T) []byte {
	der, err := asn1.Marshal(value)
	if err != nil {
		panic(err) // only an invalid OID can fail, and those are constants
	}
	return der
}

func derSequence(items ...[]byte) []byte {
	return derValue(asn1.RawValue{Tag: asn1.TagSequence, IsCompound: true, Bytes: slices.Concat(items...)})
}

func derContent(kind asn1.ObjectIdentifier, content []byte) []byte {
	return derSequence(derValue(kind), derValue(asn1.RawValue{Class: asn1.ClassContextSpecific, IsCompound: true, Bytes: content}))
}
