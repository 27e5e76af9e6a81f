export { BoundedCache } from './bounded-cache.ts'
export { createCrypto, sha256 } from './crypto.ts'
export { loadKey, loadOrCreateKey, readPrivateFile } from './key-file.ts'
export { generateKey, importPublicKey, keyFromPem, pemOf, rawPrivateKey, rawPublicKey, spkiOf } from './key.ts'
export type { Key } from './key.ts'
export { peerIdOf, publicKeyOf } from './peer-id.ts'
export { createRuntime, systemRng } from './runtime.ts'
export {
  loadMemberCertificate,
  membershipsOf,
  openUser,
  removeMemberCertificate,
  signStatement,
  storeMemberCertificate,
} from './user.ts'
export type { User } from './user.ts'
