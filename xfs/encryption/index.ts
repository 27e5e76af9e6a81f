export { volumeCipher } from './volume-cipher.ts'
export { generateVolumeKey, keyOfText, textOfKey, VOLUME_KEY_BYTES } from './volume-key.ts'
