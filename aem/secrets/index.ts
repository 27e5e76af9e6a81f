export {
  decodeSecrets,
  encodeSecrets,
  SECRETS_BYTES_MAX,
  secretsInputs,
  splitGrants,
  volumeKeysOf,
  type JobSecrets,
  type RegistryLogin,
} from './bundle.ts'
export { DiskCipher } from '../../lib/common/index.ts'
export { requireCipher } from './require-cipher.ts'
export { sealBody, sealCipherOf, type SealedBody } from './seal.ts'
