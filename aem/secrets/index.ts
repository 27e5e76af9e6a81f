export { decodeSecrets, encodeSecrets, SECRETS_BYTES_MAX, type JobSecrets, type RegistryLogin } from './bundle.ts'
export { DiskCipher, requireCipher } from './disk-cipher.ts'
