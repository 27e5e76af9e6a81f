export { volumeCipher } from './volume-cipher.ts'
export { drawKey, keyOfText, textOfKey, VOLUME_KEY_BYTES } from './volume-key.ts'
