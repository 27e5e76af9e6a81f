import { expect, test } from 'vitest'
import { OBJECT_BYTES_MAX, ENCRYPTION_OVERHEAD_BYTES, STORED_BYTES_MAX } from '../../../xfs/protocol/index.ts'
import { generateVolumeKey, keyOfText, textOfKey, volumeCipher } from '../../../xfs/encryption/index.ts'

const key = Buffer.alloc(32, 'a key')
const text = Buffer.from('what nobody is to read')

test('decrypts a chunk only with the right key and only if it is unmodified', () => {
  for (const bytes of [Buffer.alloc(0), text, Buffer.alloc(OBJECT_BYTES_MAX, 7)]) {
    const encrypted = volumeCipher.encrypt(key, bytes)
    expect(encrypted.length).toBe(bytes.length + ENCRYPTION_OVERHEAD_BYTES)
    expect(Buffer.compare(volumeCipher.decrypt(key, encrypted)!, bytes)).toBe(0)
    expect(volumeCipher.decrypt(generateVolumeKey(), encrypted)).toBeUndefined()
    for (const at of [0, ENCRYPTION_OVERHEAD_BYTES - 17, encrypted.length - 1]) {
      const changed = Buffer.from(encrypted)
      changed[at]! ^= 1
      expect(volumeCipher.decrypt(key, changed)).toBeUndefined()
    }
  }
  expect(OBJECT_BYTES_MAX + ENCRYPTION_OVERHEAD_BYTES).toBe(STORED_BYTES_MAX)
  expect(volumeCipher.decrypt(key, text.subarray(0, 5))).toBeUndefined()
})

test('the key id and ciphertext match recorded values', () => {
  expect(Buffer.from(volumeCipher.idOf(key)).toString('hex')).toBe('3fbb5285241eca149ef99ac001ce5ab3')
  expect(Buffer.from(volumeCipher.encrypt(key, text)).toString('hex')).toBe(
    '747d07c3d4f45ce7db15d6337351dcde3ff9ce2e0b638fd947524347f2175932fe15b5318dee8525c3d4168059998d2dea1701fca8cc961eef78afa25d54154896dc74720cad',
  )
})

test('equal chunks encrypt identically only under the same key, and similar chunks look unrelated', () => {
  const encrypted = volumeCipher.encrypt(key, text)
  expect(volumeCipher.encrypt(key, text)).toEqual(encrypted)
  expect(volumeCipher.encrypt(generateVolumeKey(), text)).not.toEqual(encrypted)
  // With a reused key and nonce, the ciphertexts would differ only where the plaintexts do.
  const other = volumeCipher.encrypt(key, Buffer.from('What nobody is to read'))
  const same = [...encrypted.subarray(32, -16)].filter((byte, at) => byte === other[32 + at])
  expect(same.length).toBeLessThan(5)
})

test('parses a printed key and rejects malformed ones', () => {
  expect(Buffer.from(keyOfText(textOfKey(key))).equals(key)).toBe(true)
  for (const wrong of ['', 'short', `${textOfKey(key)}A`, textOfKey(key).replace(/.$/, '!')])
    expect(() => keyOfText(wrong)).toThrow(expect.objectContaining({ code: 'KEY_REQUIRED' }))
})
