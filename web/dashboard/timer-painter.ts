/**
 * Draws the election timers in the web dashboard's ring of nodes. Each running node other than a
 * leader gets an arc around it, which shrinks as its election timeout approaches.
 */
import type { Scene } from '../../src/lab/recording/scene.ts';
import type { Brush } from '../shared/brush.ts';
import type { RingShape } from './ring-shape.ts';

/** In pixels. The arc fits between a node and its selection outline. */
const arc = { gap: 3.5, width: 4 } as const;
const top = -Math.PI / 2;

export function drawTimers({ pen, useColour }: Brush, shape: RingShape, scene: Scene): void {
  useColour('vote');
  pen.lineWidth = arc.width;
  pen.setLineDash([]);
  for (const [id, { x, y }] of shape.positions) {
    const [span, node] = [scene.timers.get(id)?.span, scene.nodes.get(id)];
    if (!span || span.to <= scene.at || node?.state !== 'running' || node.role === 'leader')
      continue;
    const share = Math.min(1, (span.to - scene.at) / (span.to - span.from));
    pen.beginPath();
    pen.arc(x, y, shape.radius + arc.gap, top, top + 2 * Math.PI * share);
    pen.stroke();
  }
}
