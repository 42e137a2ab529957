package properties

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/youmark/pkcs8"
)

var (
	pemBlock   = regexp.MustCompile(`-----BEGIN ([A-Z0-9 ]+)-----((?:[^-]|-[^-])*)-----END [A-Z0-9 ]+-----`)
	pemHeaders = regexp.MustCompile(`^Proc-Type:4,ENCRYPTEDDEK-Info:(AES-\d+-CBC,[[:xdigit:]]{32}|DES-[\w-]+,[[:xdigit:]]{16})`)
)

// pemBlocks also accepts what encoding/pem does not: blocks whose line breaks were removed by properties continuations,
// or written as \n in an environment variable.
func pemBlocks(data []byte) []*pem.Block {
	var blocks []*pem.Block
	for _, match := range pemBlock.FindAllStringSubmatch(decodeBOM(data), -1) {
		if block, _ := pem.Decode([]byte(match[0])); block != nil {
			blocks = append(blocks, block)
			continue
		}
		block := &pem.Block{Type: match[1]}
		body := strings.Join(strings.Fields(strings.ReplaceAll(match[2], `\n`, "")), "")
		if headers := pemHeaders.FindStringSubmatch(body); headers != nil {
			block.Headers, body = map[string]string{"DEK-Info": headers[1]}, body[len(headers[0]):]
		}
		var err error
		if block.Bytes, err = base64.StdEncoding.DecodeString(body); err == nil {
			blocks = append(blocks, block)
		}
	}
	return blocks
}

func pemCertificates(blocks []*pem.Block) [][]byte {
	var certs [][]byte
	for _, block := range blocks {
		if block.Type == "CERTIFICATE" {
			certs = append(certs, block.Bytes)
		}
	}
	return certs
}

func pemKeyPair(data []byte, password string) (tls.Certificate, error) {
	blocks := pemBlocks(data)
	chain := pemCertificates(blocks)
	i := slices.IndexFunc(blocks, func(b *pem.Block) bool { return strings.HasSuffix(b.Type, "PRIVATE KEY") })
	switch {
	case i < 0:
		return tls.Certificate{}, errors.New("found no private key in PEM, PKCS12 or JKS format")
	case len(chain) == 0:
		return tls.Certificate{}, errors.New("found a private key but no certificate; add the certificate chain in PEM format")
	}
	block := blocks[i]
	var key crypto.PrivateKey
	var err error
	if block.Type != "ENCRYPTED PRIVATE KEY" && block.Headers["DEK-Info"] == "" {
		key, err = parsePrivateKey(block.Bytes)
	} else if password == "" {
		err = errors.New("the private key is encrypted; set ssl.key.password")
	} else if key, err = decryptKey(block, chain[0], password); err != nil {
		err = fmt.Errorf("cannot decrypt the private key (%w); check ssl.key.password, or convert the key with openssl pkcs8 -topk8 -v2 aes256", err)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	return keyPair(key, chain)
}

func decryptKey(block *pem.Block, cert []byte, password string) (crypto.PrivateKey, error) {
	switch {
	case block.Headers["DEK-Info"] != "":
		der, err := x509.DecryptPEMBlock(block, []byte(password)) //nolint:staticcheck // Deprecated as a format, but operators have such keys.
		if err != nil {
			return nil, err
		}
		return parsePrivateKey(der)
	case usesPKCS12Cipher(block.Bytes):
		return decryptAsPKCS12(block.Bytes, cert, password)
	default:
		return pkcs8.ParsePKCS8PrivateKey(block.Bytes, []byte(password))
	}
}

func parsePrivateKey(der []byte) (crypto.PrivateKey, error) {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	return nil, errors.New("the private key is not a valid RSA, ECDSA or Ed25519 key")
}
