"""What happens to the pods of Grove's and Dynamo's kinds after their expansion: the gate, and the stand-in for KAI."""
