"""What objects show of their own past. A saved snapshot keeps each result in one annotation."""
