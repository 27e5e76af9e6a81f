export { RegistryClient, type RegistryOptions } from './client.ts'
export {
  DOCUMENT_BYTES_MAX,
  indexOrManifestSchema,
  LAYERS_COUNT_MAX,
  parseDocument,
  platformSchema,
  type Descriptor,
} from './documents.ts'
export { pinImage } from './pin.ts'
