/**
 * Computes CRC-32 (ISO 3309, as in zip and Ethernet). It detects every burst error of up to 32 bits, and thus any
 * single mistyped character in a ticket. It does not protect against tampering.
 */
export function crc32(bytes: Uint8Array): number {
  let crc = 0xffffffff
  for (const byte of bytes) {
    crc ^= byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0)
  }
  return (crc ^ 0xffffffff) >>> 0
}
