export { Body } from './body.ts'
export { algorithmNamed, ALGORITHMS, combineChecksums, isCrc, type Algorithm, type Checksum } from './checksums.ts'
export { asS3Error, S3Error } from './errors.ts'
export { parseCopySource, parseInteger, parseRequest, uriEncode, type S3Request } from './request.ts'
export { authenticate } from './signature.ts'
export {
  parseAcl,
  parseCompletion,
  parseDeletion,
  toXml,
  XML_DECLARATION,
  type CompletedPart,
  type DeletedObject,
  type XmlFields,
} from './xml.ts'
