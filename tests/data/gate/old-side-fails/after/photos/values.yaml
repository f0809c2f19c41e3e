photos: {}
