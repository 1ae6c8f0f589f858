"""ONNX export, import of third-party weights, quantization and the model manifest."""
