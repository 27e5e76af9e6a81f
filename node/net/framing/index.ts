export {
  BODY_BYTES_MAX,
  decodeEnvelope,
  decodeError,
  encodeEnvelope,
  encodeError,
  FRAME_BYTES_MAX,
  type Envelope,
} from './envelope.ts'
export { Exchange } from './exchange.ts'
export { FrameReader, FrameStream } from './frame.ts'
export { answerOnce, askOnce, type RequestProtocol } from './single-request.ts'
