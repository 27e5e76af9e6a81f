export { volumeCipher } from './volume-cipher.ts'
export { generateVolumeKey, keyOfText, textOfKey } from './volume-key.ts'
