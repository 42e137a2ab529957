package log

import "hash/crc32"

// sharedCRCMin is the payload size from which combining two CRCs costs much less than a pass over the bytes.
const sharedCRCMin = 64 << 10

// appendCRC is crc32.Update. The volumes of a process read a large payload once between them.
func appendCRC(crc uint32, payload []byte) uint32 {
	if len(payload) < sharedCRCMin {
		return crc32.Update(crc, castagnoli, payload)
	}
	d := digests.entry(payload)
	d.crcOnce.Do(func() { d.crc = crc32.Checksum(payload, castagnoli) })
	// As in zlib's crc32_combine, each byte that follows multiplies the first CRC by x^8.
	const xToThe8 = 1 << (31 - 8)
	for n, power := len(payload), uint32(xToThe8); n > 0; n, power = n>>1, multiplyCRC(power, power) {
		if n&1 != 0 {
			crc = multiplyCRC(power, crc)
		}
	}
	return crc ^ d.crc
}

// multiplyCRC multiplies two polynomials modulo that of CRC-32C. The highest bit is the constant term.
func multiplyCRC(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= b & -(a >> 31)
		b = b>>1 ^ crc32.Castagnoli&-(b&1)
	}
	return product
}
