import torch
from torch import Tensor
from torchvision.models.detection.roi_heads import RoIHeads, fastrcnn_loss
from torchvision.models.detection.rpn import RegionProposalNetwork
from torchvision.ops import box_area, box_iou, clip_boxes_to_image

IGNORED = -1
"""The label of a target, anchor or proposal that is excluded from the loss."""

IGNORE_IOU = 0.3
IGNORE_COVER = 0.6
VOTING_IOU = 0.5


def overlaps_ignored(boxes: Tensor, ignored: Tensor) -> Tensor:
    """Return an (N,) mask of the (N, 4) boxes that overlap any of the (K, 4) ignored ones."""
    if not len(ignored):
        return torch.zeros(len(boxes), dtype=torch.bool, device=boxes.device)
    low = torch.maximum(boxes[:, None, :2], ignored[None, :, :2])
    high = torch.minimum(boxes[:, None, 2:], ignored[None, :, 2:])
    shared = (high - low).clamp(min=0).prod(dim=2)
    covered = shared / box_area(boxes).clamp(min=1e-6)[:, None]
    hit = (covered > IGNORE_COVER) | (box_iou(boxes, ignored) > IGNORE_IOU)
    return torch.any(hit, dim=1)


class IgnoringRpn(RegionProposalNetwork):  # type: ignore[misc]
    """A region proposal network that excludes targets with label -1 from the loss."""

    def assign_targets_to_anchors(
        self, anchors: list[Tensor], targets: list[dict[str, Tensor]]
    ) -> tuple[list[Tensor], list[Tensor]]:
        """Return each anchor's label (1, 0 or -1) and its target box."""
        kept = [{"boxes": t["boxes"][t["labels"] > 0]} for t in targets]
        labels, matched = super().assign_targets_to_anchors(anchors, kept)
        for assigned, boxes, target in zip(labels, anchors, targets, strict=True):
            ignored = target["boxes"][target["labels"] == IGNORED]
            assigned[(assigned == 0) & overlaps_ignored(boxes, ignored)] = IGNORED
        return labels, matched


class IgnoringBoxHeads(RoIHeads):  # type: ignore[misc]
    """Box heads that support ignored targets, which must be listed after the others."""

    def assign_targets_to_proposals(
        self, proposals: list[Tensor], gt_boxes: list[Tensor], gt_labels: list[Tensor]
    ) -> tuple[list[Tensor], list[Tensor]]:
        """Return each proposal's target index and label (0 background, -1 ignored)."""
        kept = [labels > 0 for labels in gt_labels]
        matched, labels = super().assign_targets_to_proposals(
            proposals,
            [b[k] for b, k in zip(gt_boxes, kept, strict=True)],
            [c[k] for c, k in zip(gt_labels, kept, strict=True)],
        )
        for assigned, boxes, truth, keep in zip(labels, proposals, gt_boxes, kept, strict=True):
            assigned[(assigned == 0) & overlaps_ignored(boxes, truth[~keep])] = IGNORED
        return matched, labels

    def box_losses(
        self,
        features: dict[str, Tensor],
        proposals: list[Tensor],
        size: tuple[int, int],
        targets: list[dict[str, Tensor]],
    ) -> dict[str, Tensor]:
        """Return the classification and regression losses on a sample of the proposals."""
        chosen, _, labels, regression = self.select_training_samples(list(proposals), targets)
        logits, offsets = self.predict(features, chosen, size)
        class_loss, box_loss = fastrcnn_loss(logits, offsets, labels, regression)
        return {"loss_classifier": class_loss, "loss_box_reg": box_loss}

    def predict(
        self, features: dict[str, Tensor], proposals: list[Tensor], size: tuple[int, int]
    ) -> tuple[Tensor, Tensor]:
        """Return the class logits and box offsets of each proposal."""
        pooled = self.box_roi_pool(features, proposals, [size] * len(proposals))
        logits, offsets = self.box_predictor(self.box_head(pooled))
        return logits, offsets

    def detect(
        self, features: dict[str, Tensor], proposals: list[Tensor], size: tuple[int, int]
    ) -> tuple[list[Tensor], list[Tensor]]:
        """Return the boxes and scores for each image, highest score first."""
        logits, offsets = self.predict(features, proposals, size)
        boxes, scores, _ = self.postprocess_detections(
            logits, offsets, proposals, [size] * len(proposals)
        )
        counts = [each.shape[0] for each in proposals]
        every = self.box_coder.decode(offsets, proposals)[:, 1].split(counts)
        votes = torch.split(logits.softmax(dim=1)[:, 1], counts)
        ballots = zip(boxes, every, votes, strict=True)
        return [vote_boxes(b, clip_boxes_to_image(e, size), v) for b, e, v in ballots], scores


def vote_boxes(kept: Tensor, boxes: Tensor, scores: Tensor) -> Tensor:
    """Replace each (K, 4) kept box with the score-weighted mean of similar (N, 4) boxes.

    This is box voting (Gidaris and Komodakis 2015). It helps because the top score among
    near-duplicate boxes is largely random.
    """
    weights = (box_iou(kept, boxes) - VOTING_IOU).clamp(min=0) * scores
    mean: Tensor = weights @ boxes / weights.sum(dim=1, keepdim=True)
    return mean
