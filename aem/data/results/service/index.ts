export { encodePieces, HOLDS_HEADER, PIECES_TYPE, type Piece } from './pieces.ts'
export { ResultService } from './result-service.ts'
export { resultSettingsOf } from './settings.ts'
